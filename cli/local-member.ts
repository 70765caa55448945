/** The etcd member of this host's server, for the commands that must work while that server cannot answer. */
import { accessSync, constants, existsSync } from "node:fs";
import { systemClock } from "../base/clock/index.ts";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import { type Advice, describeProblem, wordsOf } from "../base/problems/index.ts";
import {
  copiedMachine,
  endedProcesses,
  type InspectedMember,
  isCopied,
  loadMember,
  memberDirectory,
} from "../daemon/index.ts";
import { isLocal } from "./connection.ts";
import { exitSoon } from "./exit.ts";
import type { RemoteOptions } from "./options.ts";

export type MemberFlags = RemoteOptions & { readonly dataDir: string };

/** A server's socket denies nothing, so a denial comes from the agent that stands in for the server. */
const unanswered = /^(API_UNREACHABLE|API_NO_SERVER|CONTROL_UNAVAILABLE|REGISTRY_PERMISSION_DENIED)$/;

/** Returns undefined if the directory has no member. @throws CLI_PERMISSION, ETCD_MEMBER_STATE */
export async function localMember(dataDir: string): Promise<InspectedMember | undefined> {
  const directory = memberDirectory(dataDir);
  try {
    accessSync(directory, constants.R_OK | constants.W_OK);
  } catch (cause) {
    if (existsSync(directory) || (cause as NodeJS.ErrnoException).code === "EACCES")
      throw new FabricError(
        "CLI_PERMISSION",
        `read ${directory}: permission denied; run the command as root`,
        { cause },
      );
    return undefined;
  }
  return (await loadMember()).InspectedMember.open(directory, systemClock);
}

/** Returns the member if the failure of a request means that no server has answered. */
export async function memberAfter(
  failure: unknown,
  flags: MemberFlags,
): Promise<InspectedMember | undefined> {
  if (!isFabricError(failure) || !unanswered.test(failure.code) || !isLocal(flags)) return undefined;
  const member = await localMember(flags.dataDir).catch(() => undefined);
  if (member) exitSoon();
  return member;
}

/** A process that has crashed has no socket, nor has a server that waits for its store. Returns an error with the reason, or else the failure. */
export async function explained(failure: unknown, flags: MemberFlags): Promise<unknown> {
  const copy = isFabricError(failure, "API_UNREACHABLE") && isLocal(flags) && (await asCopy(flags.dataDir));
  if (copy) return new FabricError("API_UNREACHABLE", copy.message, { cause: failure });
  const ended = isFabricError(failure, "API_UNREACHABLE") && isLocal(flags) && endedProcess(flags.runDir);
  if (ended) return new FabricError("API_UNREACHABLE", ended.summary, { fix: ended.fix, cause: failure });
  const [problem] = (await memberAfter(failure, flags))?.problems() ?? [];
  if (
    !problem ||
    !isFabricError(failure) ||
    !["etcd-no-quorum", "servers-moved", "etcd-replaced", "etcd-removed", "etcd-data-lost"].includes(
      problem.code,
    )
  )
    return failure;
  const code = failure.code === "REGISTRY_PERMISSION_DENIED" ? "API_NO_SERVER" : failure.code;
  return new FabricError(code, `reach the server of this host: ${describeProblem(problem)}`, {
    cause: failure,
  });
}

async function asCopy(dataDir: string): Promise<FabricError | undefined> {
  if (isCopied(dataDir)) return copiedMachine(dataDir);
  const directory = memberDirectory(dataDir);
  if (!existsSync(directory)) return undefined;
  return (await loadMember()).copyError(directory, systemClock).catch(() => undefined);
}

/** Returns undefined also for a user who may not read the run directory, which the failure already says. */
function endedProcess(runDir: string): Advice | undefined {
  try {
    return endedProcesses(runDir).map(wordsOf)[0];
  } catch {
    return undefined;
  }
}
