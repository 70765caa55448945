/** A short run of the gRPC fuzzer; `npm run fuzz -- grpc` is the long one. */
import { expect, test } from "vitest";
import { fuzz } from "./fuzz.ts";

test("3,000 mutated gRPC calls end as the reference implementation says, and reach every path", {
  timeout: 300_000,
}, async () => {
  const { failures, counts } = await fuzz("grpc", { count: 3000, seed: 1 });
  expect(failures).toEqual([]);
  const faults = ["valid", "compressed", "too long", "truncated"];
  expect(Object.keys(counts).sort()).toEqual(
    [
      ...faults.flatMap((fault) => [`frames: ${fault}`, `request: ${fault}`, `response: ${fault}`]),
      "request: undecodable",
      "response: undecodable",
      "response: bad status",
      "connection: closed",
      "server: refused",
      "server: served",
    ].sort(),
  );
});
