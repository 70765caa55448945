/**
 * Tests a server whose watch stalls silently because its etcd member is frozen or partitioned. Covers the
 * time to repair the watch, consistent reads in the meantime, and the status when no member is left.
 */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { Registry, RegistryWriter } from "../../registry/index.ts";
import { etcdLimits, type Store } from "../../store/index.ts";
import { waitFor } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";

/** Time to detect the silent watch, plus time to connect to the next member. */
const repairMaxMs = etcdLimits.silenceMaxMs + etcdLimits.connectTimeoutMs + etcdLimits.retryMaxMs;
/** Allowance for busy machines. */
const slackMs = 3000;

interface Server {
  readonly store: Store;
  readonly registry: Registry;
  readonly writer: RegistryWriter;
}

let cluster: EtcdCluster;
let behind: Server;
let beside: Server;

async function server(addresses: readonly string[]): Promise<Server> {
  const store = await cluster.open("stalled/", { addresses });
  const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1" });
  return { store, registry, writer: new RegistryWriter({ store, registry, clock: systemClock }) };
}

async function put(value: string): Promise<void> {
  await beside.writer.kvPut("k", Buffer.from(value));
}

const storedValue = () => Buffer.from(behind.registry.kv("k")?.value ?? []).toString();

/** The member that `behind` tries first and that serves its watch. */
let first = 0;

beforeEach(async () => {
  cluster = await EtcdCluster.start();
  // Pick a follower, so that the others keep writing without an election.
  first = (cluster.leader() + 1) % 3;
  const others = cluster.addresses.filter((_, index) => index !== first);
  behind = await server([cluster.addresses[first] ?? "", ...others]);
  beside = await server(others);
  await put("old");
  await waitFor("the first write", () => storedValue() === "old" || undefined);
});

afterEach(async () => {
  for (const each of [behind, beside]) {
    await each?.registry.close();
    await each?.store.close();
  }
  await cluster?.dispose();
});

const silences: readonly (readonly [what: string, begin: () => void, end: () => void])[] = [
  ["frozen", () => cluster.signal(first, "SIGSTOP"), () => cluster.signal(first, "SIGCONT")],
  ["cut off", () => cluster.cutOff(first), () => cluster.join()],
];

describe.each(silences)("a server whose etcd member is %s", (_, begin, end) => {
  test("answers consistent reads with other servers' writes, never with stale data", async () => {
    begin();
    await put("new");
    await behind.registry.barrier();
    expect(storedValue()).toBe("new");
    end();
  });

  test("resumes its watch within the documented time, even without reads", async () => {
    begin();
    await put("new");
    const startMs = performance.now();
    await waitFor(
      "the watch to be repaired",
      () => storedValue() === "new" || undefined,
      repairMaxMs + slackMs,
    );
    process.stdout.write(`repaired after ${Math.round(performance.now() - startMs)} ms\n`);
    end();
  });
});

test("a server that reaches no member reports since when, refuses consistent reads, and recovers", async () => {
  for (const index of [0, 1, 2]) cluster.signal(index, "SIGSTOP");
  const refused = expect(behind.registry.barrier()).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
  await waitFor(
    "the server to notice",
    () => !behind.registry.contact().following || undefined,
    repairMaxMs + 2 * etcdLimits.connectTimeoutMs + slackMs,
  );
  await refused;
  const { lastContactMs } = behind.registry.contact();
  await waitFor("time to pass", () => behind.registry.contact().lastContactMs > lastContactMs || undefined);
  expect(storedValue()).toBe("old");
  for (const index of [0, 1, 2]) cluster.signal(index, "SIGCONT");
  await waitFor("the server to follow", () => behind.registry.contact().following || undefined);
  await waitFor("the others to write", () =>
    put("new").then(
      () => true,
      () => undefined,
    ),
  );
  await behind.registry.barrier();
  expect(storedValue()).toBe("new");
});
