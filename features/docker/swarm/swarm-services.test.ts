import { expect, test } from "vitest";
import type { ViewHandle } from "../../../control/index.ts";
import { writeJson } from "../../../daemon/agent/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { swarmLabels } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import { type DeclaredService, readDeclared, recordsOf } from "./declared-service.ts";
import { SwarmServices, type SwarmServicesOptions } from "./swarm-services.ts";

const task = {
  labels: { [swarmLabels.serviceId]: "s1" },
  attachments: [{ network: "shop", swarmId: "n1", names: [] }],
} as unknown as ContainerFacts;

const serviceAt = (version: number): DeclaredService => ({
  id: "s1",
  name: "web",
  network: "shop",
  version,
  aliases: [],
  labels: { version: `${version}` },
  overlayNames: [],
  isBalanced: true,
  leaving: [],
});

function open(options: Partial<SwarmServicesOptions>) {
  const ignore = () => undefined;
  return SwarmServices.open({
    node: "h1",
    clock: new ManualClock(),
    journal: new MemoryStore(),
    networks: () => [{ name: "shop" } as NetworkRecord],
    onRecords: ignore,
    onChange: ignore,
    onList: ignore,
    onFailure: ignore,
    ...options,
  } as SwarmServicesOptions);
}

/** Returns a function that takes the managers' states by the versions of their records, and returns the version of the task's labels. */
async function worker() {
  const items = new Map<string, unknown>();
  let notify: () => void;
  const onChange = (listener: () => void) => {
    notify = listener;
  };
  const services = await open({
    subscribe: () => ({ ready: true, items, onChange }) as unknown as ViewHandle,
  });
  services.follow(new Set(["shop"]));
  services.noteRunning([task]);
  return (managers: Readonly<Record<number, "current" | "outdated" | "down">>) => {
    items.clear();
    for (const [version, state] of Object.entries(managers)) {
      const [service] = recordsOf("m", [{ ...serviceAt(Number(version)), isOutdated: state === "outdated" }]);
      items.set(version, { service, checks: state === "down" ? [{ status: "critical" }] : [] });
    }
    notify();
    return services.declared(task).labels["version"];
  };
}

test("a manager that cannot read its Swarm brings back no labels", async () => {
  const versionWith = await worker();
  expect(versionWith({ 1: "current", 2: "current" })).toBe("2");
  expect(versionWith({ 1: "outdated", 2: "down" })).toBe("2");
  expect(versionWith({ 1: "outdated" })).toBe("2");
});

test("the labels of a restored Swarm apply, and stay while its manager is away", async () => {
  const versionWith = await worker();
  expect(versionWith({ 8: "outdated", 9: "down" })).toBe("9");
  expect(versionWith({ 3: "current", 8: "outdated", 9: "down" })).toBe("3");
  expect(versionWith({ 3: "outdated", 8: "outdated", 9: "down" })).toBe("3");
});

test("a manager's records are outdated after the start of its agent, and while its engine does not answer", async () => {
  const journal = new MemoryStore();
  await writeJson(journal, "swarm-services/published", [serviceAt(1)]);
  const spec = { Name: "web", TaskTemplate: { Networks: [{ Target: "n1" }] } };
  const answers = new Map<string, unknown>([
    ["/info", { Swarm: { LocalNodeState: "active", ControlAvailable: true } }],
    ["/services", [{ ID: "s1", Version: { Index: 2 }, Spec: spec }]],
  ]);
  const engine = {
    read: async (path: string) => answers.get(path),
    listNetworks: async () => [],
    swarmEvents: async () => [],
  } as unknown as SwarmServicesOptions["engine"];
  const services = await open({ journal, engine });
  const published = () =>
    services.records.flatMap((each) => readDeclared(each, "shop") ?? readDeclared(each, "*") ?? []);
  expect(published()).toMatchObject([{ version: 1, isOutdated: true }]);
  services.refresh();
  await expect.poll(published).toMatchObject([{ version: 2 }]);
  expect(published()[0]?.isOutdated).toBeUndefined();
  answers.clear();
  services.refresh();
  await expect.poll(published).toMatchObject([{ version: 2, isOutdated: true }]);
  await services.close();
});
