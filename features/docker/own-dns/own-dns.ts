/**
 * Starts the diversion of queries (diversion.ts) once this host has had a container with its own `dns`, so that other
 * hosts pay nothing for it. The journal keeps that fact, because such a container may start before the engine answers.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import type { Teardown } from "../../../daemon/process/index.ts";
import { type ContainerFacts, findEngine, hasOwnDns } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Diversion, DiversionOptions } from "./diversion.ts";

const usedKey = "docker-own-dns";

export type OwnDns = Awaited<ReturnType<typeof openOwnDns>>;

export async function openOwnDns(options: DiversionOptions, journal: Store, teardown: Teardown) {
  let opening: Promise<void> | undefined;
  let diversion: Diversion | undefined;
  let hasFailed = false;
  let isClosed = false;
  const open = async () => {
    try {
      diversion = await (await import("./diversion.ts")).Diversion.open(options);
      hasFailed = false;
      if (!wasUsed) await writeJson(journal, usedKey, true);
    } catch (error) {
      hasFailed = !diversion;
      if (hasFailed) opening = undefined;
      options.onFailure(error);
    }
  };
  const start = () => {
    if (!isClosed) opening ??= open();
  };
  const wasUsed = await readJson<boolean>(journal, usedKey);
  if (wasUsed) start();
  teardown.add("own DNS of containers", async () => {
    isClosed = true;
    await opening;
    await diversion?.close();
  });
  let enginePid: number | undefined;
  return {
    /** Call it when the engine has created a container. */
    async noteCreated(inspect: () => Promise<Pick<ContainerFacts, "dns">>): Promise<void> {
      if (!opening && hasOwnDns(await inspect())) start();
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
