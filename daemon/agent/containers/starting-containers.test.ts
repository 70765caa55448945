import { expect, test } from "vitest";
import type { Endpoint } from "../../../plugins/index.ts";
import { containerNameKind, primaryNameTag, type ServiceRecord } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { startMaxMs } from "./container-names.ts";
import { StartingContainers } from "./starting-containers.ts";

function attached(plugin: string) {
  const clock = new ManualClock();
  const address = "10.1.0.5";
  const request = { network: "shop", origin: { plugin } };
  const endpoint = { phase: "attached", request, addresses: [{ ip: address }], createdAtMs: clock.wallMs() };
  const registered: ServiceRecord[] = [];
  let published: readonly string[] = [];
  const starting = new StartingContainers({
    node: "h1",
    clock,
    endpoints: () => [endpoint as unknown as Endpoint],
    registered: () => registered,
    onChange() {
      published = starting.records().map((each) => `${each.name} ${each.address}`);
    },
  });
  starting.review();
  return {
    register: (...tags: string[]) =>
      registered.push({ kind: containerNameKind, address, tags } as unknown as ServiceRecord),
    listAfter: (ms: number) => clock.advance(ms).then(() => published),
  };
}

const listed = ["*starting.shop.docker 10.1.0.5"];

test("a Docker container is listed from its attachment until just after its own name is registered", async () => {
  const { register, listAfter } = attached("docker");
  register();
  expect(await listAfter(1000)).toEqual(listed);
  register(primaryNameTag);
  expect(await listAfter(50)).toEqual(listed);
  expect(await listAfter(50)).toEqual([]);
});

test("a container that never gets a name leaves the list", async () => {
  expect(await attached("docker").listAfter(startMaxMs)).toEqual([]);
});

test("a container of CNI is not listed, because its names come with its attachment", async () => {
  expect(await attached("cni").listAfter(0)).toEqual([]);
});
