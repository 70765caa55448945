/**
 * `heddle recover quorum --force`: makes this server's member of etcd a cluster of its own. Access to the data directory
 * is the right to do so, because no token can be checked without a quorum.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { runningProcesses } from "../../daemon/index.ts";
import { ask } from "../ask.ts";
import { connectServer } from "../connection.ts";
import { exitSoon } from "../exit.ts";
import { localMember } from "../local-member.ts";
import { print } from "../print.ts";

interface QuorumFlags {
  readonly runDir: string;
  readonly dataDir: string;
  readonly force?: boolean;
  readonly gone?: readonly string[];
  readonly json?: boolean;
}

/** Time for the server to restart on the new cluster. */
const restartMaxMs = 60_000;
const pollMs = 200;

export async function recoverQuorum(flags: QuorumFlags): Promise<void> {
  try {
    await recover(flags);
  } finally {
    exitSoon();
  }
}

async function recover(flags: QuorumFlags): Promise<void> {
  const member = await localMember(flags.dataDir);
  if (!member)
    throw new FabricError(
      "ETCD_MEMBER_STATE",
      `recover the quorum: ${flags.dataDir} has no member of an etcd that Heddle runs; run this on a surviving server, or give its --data-dir`,
    );
  const lost = member.toConfirm();
  if (!flags.force) {
    const gone = lost.length > 0 ? ` --gone ${lost.join(" ")}` : "";
    throw new FabricError(
      "CLI_USAGE",
      `recover the quorum: writes that only the lost servers had will be lost; if those servers stay off, run \`heddle recover quorum --force${gone}\``,
    );
  }
  const gone = flags.gone ?? (lost.length > 0 ? await askWhichAreGone(lost) : []);
  const isServerRunning = () => runningProcesses(flags.runDir).some(({ role }) => role !== "agent");
  const state = await member.force(gone, isServerRunning);
  const isAnswering = state === "forced" && (await whenAnswering(flags.runDir, isServerRunning));
  const silence =
    state === "forced" && !isAnswering ? "The server does not answer yet; see `heddle status`.\n" : "";
  const first =
    state === "forced"
      ? "quorum recovered: this server is now the only member of etcd"
      : "recovery prepared: the server does not run, and recovers the quorum when you start it";
  const finish = `heddle forget --force ${gone.length > 0 ? gone.map(shellWord).join(" ") : "NAME…"}`;
  const next = `Nodes get no new addresses until you finish the recovery. If no container runs on the lost machines, do that with \`${finish}\`.
Then add servers again with \`heddle token create --role server\`.`;
  print(flags, { state, gone, isAnswering }, () => `${first}\n${silence}${next}`);
}

/**
 * Returns false if the server ends, or does not answer in time. The request reads the store, so neither the server before
 * its restart nor the agent that stands in for it can answer.
 */
export async function whenAnswering(runDir: string, isServerRunning: () => boolean): Promise<boolean> {
  const options = { runDir, timeoutMs: 3000 };
  const endMs = performance.now() + restartMaxMs;
  for (; performance.now() < endMs && isServerRunning(); await sleep(pollMs))
    if (
      await connectServer(options)
        .recovery()
        .catch(() => undefined)
    )
      return true;
  return false;
}

async function askWhichAreGone(lost: readonly string[]): Promise<readonly string[]> {
  const question = `These servers do not respond: ${lost.join(" ")}
If they are only out of reach, they may still take writes, and those writes will be lost.
Type their names to confirm that they are off, and stay off: `;
  return (await ask(question))?.split(/[\s,]+/).filter(Boolean) ?? [];
}
