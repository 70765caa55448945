/**
 * The first process of a server's container with `server.nodes`. It starts the server, restarts it, and invites the others.
 *
 * The kubelet cannot do the restarts. A server ends when it finds no quorum at its start, and etcd would end with the
 * container. After an outage, the kubelet's delays of up to five minutes would keep the members from running at the same time.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { ApiClient } from "../../api/index.ts";
import { pause } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { isFabricError, messageOf } from "../../base/errors/index.ts";
import { loadMember, memberDirectory } from "../../daemon/index.ts";
import { updateInvitations } from "./invitations.ts";
import { planStart, type ServerStart, type StartOptions } from "./server-start.ts";
import { markGrown, preparedText } from "./store-record.ts";

export interface SupervisorOptions extends StartOptions {
  /** The server's command line, without the options of a join. */
  readonly command: readonly [string, ...string[]];
  /** The address at which a joining server finds the others. */
  readonly service: string;
  /** The socket of the supervised server. */
  readonly server: ApiClient;
  readonly signal: AbortSignal;
  readonly say: (text: string) => void;
}

const retryMs = 1000;
const restartMs = 2000;
const invitationsMs = 5000;

/** Returns when the signal has aborted, and the server and its etcd have ended. */
export async function superviseServer(options: SupervisorOptions): Promise<void> {
  detach("invite the cluster's nodes", keepInviting(options));
  const { clock, signal, dataDir } = options;
  const report = reporter(options);
  while (!signal.aborted) {
    try {
      await runServer(options, await planStart(options));
      report(undefined);
      await pause(clock, restartMs, signal);
    } catch (error) {
      report(messageOf(error));
      await pause(clock, retryMs, signal);
    }
  }
  // A leader that is stopped hands over its role; one that is killed with the container causes an election.
  await (await loadMember()).stopEtcd(memberDirectory(dataDir), clock);
}

async function runServer(options: SupervisorOptions, { token, prepared }: ServerStart): Promise<void> {
  const { command, service, signal, say } = options;
  if (signal.aborted) return;
  if (prepared) say(preparedText(prepared));
  const [program, ...args] = token === undefined ? command : [...command, `--server=${service}`];
  // Every user of the node can read a command line.
  const env = { ...process.env, ...(token !== undefined && { HEDDLE_JOIN_TOKEN: token }) };
  const child = spawn(program, args, { env, stdio: "inherit" });
  const stop = () => child.kill();
  signal.addEventListener("abort", stop);
  await once(child, "exit").finally(() => signal.removeEventListener("abort", stop));
}

async function keepInviting(options: SupervisorOptions): Promise<void> {
  const { server, clock, signal } = options;
  const report = reporter(options);
  let isMarked = false;
  while (!signal.aborted) {
    try {
      if (!isMarked) {
        // A server that answers has the cluster's store.
        await server.tokens();
        await markGrown(options);
        isMarked = true;
      }
      await updateInvitations(options, server);
      report(undefined);
    } catch (error) {
      // The server explains itself why it does not run.
      if (!isFabricError(error, "API_UNREACHABLE")) report(`invite further servers: ${messageOf(error)}`);
    }
    await pause(clock, isMarked ? invitationsMs : retryMs, signal);
  }
}

/** Returns a function that prints a problem unless it is the same as the previous one. */
function reporter({ say }: SupervisorOptions): (problem: string | undefined) => void {
  let previous: string | undefined;
  return (problem) => {
    if (problem !== undefined && problem !== previous) say(problem);
    previous = problem;
  };
}
