import { expect, test } from "vitest";
import { dividedNetworks } from "../../test/fixtures/divided-networks.ts";
import type { ServiceInstance } from "../model.ts";
import { splitServices } from "./split-services.ts";

/** An instance is its main address, then `+` and a further one, and `!` if it accepts the split. */
test.each([
  ["two isolated networks", ["10.1.0.1", "10.2.0.1"], ["genomics", "physics"]],
  ["an open and an internal network", ["10.4.0.1", "10.3.0.1"], ["east", "vault"]],
  ["one network, to its last address", ["10.1.0.0", "10.1.255.255"], undefined],
  ["two open networks", ["10.4.0.1", "10.5.0.1"], undefined],
  ["a network and hosts", ["10.1.0.1", "10.6.0.0", "", "db.example.org"], undefined],
  ["a container in both networks", ["10.1.0.1+10.2.0.2", "10.2.0.1"], undefined],
  ["accepted in both networks", ["10.1.0.1!", "10.1.0.2", "10.2.0.1!"], undefined],
  ["accepted in one network only", ["10.1.0.1!", "10.2.0.1"], ["genomics", "physics"]],
])("splitServices(): %s", (_, texts, networks) => {
  const all = texts.map((text) => {
    const [address, further] = text.replace("!", "").split("+");
    const taggedAddresses = further ? { "heddle-ipv4-other": { address: further } } : {};
    return {
      service: { address, taggedAddresses, meta: { "heddle-spans-networks": `${text.endsWith("!")}` } },
    };
  }) as unknown as ServiceInstance[];
  const found = splitServices(
    { serviceNames: () => new Map([["db", []]]), service: () => all },
    dividedNetworks,
  );
  expect(found).toEqual(networks ? [{ service: "db", networks }] : []);
});
