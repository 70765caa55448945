/**
 * `heddle lock`: runs a command while a session of this process holds `PREFIX/.lock`. It exits with the status of the
 * command. If the lock is lost or this process is killed, the command and its descendants get SIGTERM, and SIGKILL after some seconds.
 */

import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { startChild } from "../child.ts";
import { connect } from "../connection.ts";
import type { KeyLock } from "../lock/key-lock.ts";
import { lockLimits } from "../lock/limits.ts";
import { endWithThisProcess, ProcessTree } from "../lock/process-tree.ts";
import { lockKey } from "../lock/protocol.ts";
import { releaseLock, takeLock } from "../lock/take-lock.ts";
import { duration, type RemoteOptions, wholeNumber } from "../options.ts";
import { onStopSignals } from "../stop-signals.ts";

interface LockOptions extends RemoteOptions {
  readonly limit: string;
  readonly timeout?: string;
  readonly name?: string;
}

export async function lock(path: string, words: readonly string[], options: LockOptions): Promise<void> {
  const { timeout, name = `heddle lock ${path}` } = options;
  const timeoutMs = timeout === undefined ? undefined : duration("--timeout", timeout);
  // Consul's users write -n=3.
  const limit = wholeNumber("-n", options.limit.replace(/^=/, ""), 1, lockLimits.holdersMax);
  const command = commandOf(words);
  const prefix = path.replace(/^\/+|\/+$/g, "");
  const key = lockKey(prefix);
  const stopped = new AbortController();
  const stopListening = onStopSignals(() => stopped.abort());
  let keyLock: KeyLock | undefined;
  try {
    keyLock = await takeLock(connect(options), { prefix, name, limit }, stopped.signal, timeoutMs);
    if (keyLock) {
      process.exitCode = await runHolding(keyLock, command);
      if (keyLock.isLost)
        throw new FabricError("CLI_CONFLICT", `hold ${key}: the lock was lost, and the command was ended`);
    } else if (stopped.signal.aborted) process.exitCode = 130;
    else {
      const busy = limit > 1 ? `other sessions hold all ${limit} slots` : "another session holds it";
      throw new FabricError("CLI_CONFLICT", `acquire ${key}: ${busy}; try again later`);
    }
  } finally {
    stopListening();
    await releaseLock(keyLock);
  }
}

/** Returns the status of the command. After a signal, it also waits for the processes that the command leaves behind. */
async function runHolding(keyLock: KeyLock, command: readonly string[]): Promise<number> {
  const env = { CONSUL_LOCK_HELD: "true", HEDDLE_LOCK_HELD: "true" };
  const child = startChild(command, { stdio: "inherit", env });
  const tree = new ProcessTree(child.process.pid);
  const stopWatching = endWithThisProcess(child.process.pid, lockLimits.killAfterMs);
  const stopListening = onStopSignals((signal) => {
    tree.refresh();
    // While the command runs, it decides how its children stop.
    if (!child.process.kill(signal)) tree.signal(signal);
  });
  detach(
    "watch the lock",
    keyLock.whenLost().then(() => {
      tree.signal("SIGTERM");
      setTimeout(() => tree.signal("SIGKILL"), lockLimits.killAfterMs).unref();
    }),
  );
  try {
    const status = await child.ended;
    if (!keyLock.isLost) tree.signal("SIGTERM");
    await tree.ended();
    return status;
  } finally {
    stopListening();
    stopWatching();
  }
}

/** @throws CLI_USAGE */
function commandOf(words: readonly string[]): readonly string[] {
  const command = words[0] === "--" ? words.slice(1) : words;
  if (command[0] && !command[0].startsWith("-")) return command;
  throw new FabricError(
    "CLI_USAGE",
    "lock: no command follows the prefix; write heddle lock [OPTIONS] PREFIX COMMAND",
  );
}
