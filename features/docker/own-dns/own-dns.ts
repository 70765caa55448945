/**
 * Runs the diversion of queries (diversion.ts) while this host has a container with its own `dns`, running or not, so that
 * other hosts pay nothing for it. The journal keeps that fact, because such a container may start before the engine answers.
 *
 * Cost while no such container runs: one inspection per review if one is stopped, or else one per stopped container.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import type { Teardown } from "../../../daemon/process/index.ts";
import type { Store } from "../../../store/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { findEngine } from "../engine-dns/engine-process.ts";
import { hasOwnDns } from "../engine-dns/other-resolvers.ts";
import { type ContainerFacts, ownServersIn } from "../registrar/facts.ts";
import type { Diversion, DiversionOptions } from "./diversion.ts";

const usedKey = "docker-own-dns";

export interface OwnDnsOptions extends DiversionOptions {
  readonly engine: Pick<EngineClient, "containers" | "inspect">;
  /** The diversion ends when the engine has had no such container for at least this time, which outlasts a recreation. */
  readonly graceMs: number;
}

export type OwnDns = Awaited<ReturnType<typeof openOwnDns>>;

export async function openOwnDns(options: OwnDnsOptions, journal: Store, teardown: Teardown) {
  const { engine, clock, graceMs } = options;
  const ending = new AbortController();
  let opening: Promise<void> | undefined;
  let closing: Promise<unknown> = Promise.resolve();
  let diversion: Diversion | undefined;
  let hasFailed = false;
  /** The previous review found no such container, and none has appeared since. */
  let wasUnused = false;
  let lastFoundId: string | undefined;
  const isUsed = async () => {
    if (options.containers()?.some((each) => hasOwnDns(each) && each.attachments.length > 0)) return true;
    const hasOwn = async (id: string) =>
      hasOwnDns({ dns: ownServersIn(await engine.inspect(id, ending.signal)) });
    const running = new Set(options.containers()?.map(({ id }) => id));
    if (lastFoundId !== undefined && !running.has(lastFoundId) && (await hasOwn(lastFoundId))) return true;
    lastFoundId = undefined;
    for (const { id } of await engine.containers({}, ending.signal)) {
      if (running.has(id) || !(await hasOwn(id))) continue;
      lastFoundId = id;
      return true;
    }
    return false;
  };
  const reviews = new Runner({
    action: "look for containers with their own dns",
    clock,
    // The row `docker` reports an engine that does not answer.
    hasOwnStatus: true,
    retryMs: graceMs,
    async pass() {
      const isUnused = !(await isUsed());
      if (!isUnused || !wasUnused) {
        wasUnused = isUnused;
        return reviews.requestIn(graceMs);
      }
      const ended = diversion;
      opening = diversion = undefined;
      const stored = writeJson(journal, usedKey, false).catch(options.onFailure);
      closing = stored.then(() => ended?.close()).catch(options.onFailure);
      await closing;
    },
  });
  const open = async () => {
    try {
      await closing;
      diversion = await (await import("./diversion.ts")).Diversion.open(options);
      hasFailed = false;
      reviews.requestIn(graceMs);
      if (!(await readJson<boolean>(journal, usedKey))) await writeJson(journal, usedKey, true);
    } catch (error) {
      hasFailed = !diversion;
      if (hasFailed) opening = undefined;
      options.onFailure(error);
    }
  };
  const start = () => {
    wasUnused = false;
    if (!ending.signal.aborted) opening ??= open();
  };
  if (await readJson<boolean>(journal, usedKey)) start();
  teardown.add("own DNS of containers", async () => {
    ending.abort();
    await reviews.close();
    await opening;
    await diversion?.close();
  });
  let enginePid: number | undefined;
  return {
    /** Call it when the engine has created a container. */
    async noteCreated(inspect: () => Promise<Pick<ContainerFacts, "dns">>): Promise<void> {
      if (hasOwnDns(await inspect())) start();
    },
    async expect(addresses: readonly Ip[]): Promise<void> {
      await opening;
      if (!diversion) return;
      // An agent that does not see the engine's processes could not pass the queries on.
      enginePid = findEngine(enginePid)?.pid;
      if (enginePid !== undefined) await diversion.expect(addresses);
    },
    learn(facts: ContainerFacts): void {
      if (hasOwnDns(facts) && facts.attachments.length > 0) start();
      diversion?.learn(facts);
    },
    /** Returns true if the container finds the names of other hosts in spite of its own `dns`. */
    serves: (facts: ContainerFacts) => diversion?.serves(facts) ?? !hasFailed,
  };
}
