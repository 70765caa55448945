/** The addresses of a host beside its node's underlay. They can only close addresses, so they need no proof. */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { defineNodeFact } from "../../registry/index.ts";

export const furtherAddresses = defineNodeFact<readonly Ip[]>("hostAddresses", {
  encode: (tags) => (tags.length > 0 ? [{ tags }] : []),
  decode: (records) => records.flatMap(({ tags }) => tags.filter(isIp).map(parseIp)),
});
