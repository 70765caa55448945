/** Ends the process without waiting for the system's resolver. */

/**
 * Like `process.exit`, which first waits for Node's threads. A lookup of a name cannot be cancelled, and takes 20 s if the
 * name server is silent. Only a new program ends that thread at once, so a shell then supplies the exit status.
 */
export function exitNow(status = process.exitCode): never {
  process.on("exit", (code) => {
    if (process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap"))
      process.execve?.("/bin/sh", ["sh", "-c", 'exit "$0"', String(code)], {});
  });
  process.exit(status);
}
