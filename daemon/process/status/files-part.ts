/** Logs the files and sockets that the process has made again (base/files/keep-present.ts), and reports those that it cannot. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { problemRows } from "../../../api/index.ts";
import { onRestoration } from "../../../base/files/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { OpenPart, ProcessContext } from "../part.ts";

/** A part of agents and servers. Beside a server in the same process, the agent leaves the work to it. */
export const filesPart = {
  name: "files",
  open: (context: ProcessContext & { readonly server?: unknown }) =>
    context.server ? {} : watchFiles(context),
};

function watchFiles({ log, teardown }: ProcessContext): OpenPart<undefined> {
  const failures = new Map<string, string>();
  const stop = onRestoration(({ path, error }) => {
    if (error === undefined) {
      failures.delete(path);
      log.warn({ path }, "another program removed a file of this process; it was made again");
      return;
    }
    if (!failures.has(path)) log.error({ path, error }, "make a removed file again");
    failures.set(path, error);
  });
  teardown.add("files", stop);
  const findings = () =>
    [...failures]
      .filter(([path]) => !existsSync(path))
      .map(
        ([path, error]): Problem => ({ code: "file-gone", facts: { path, directory: dirname(path), error } }),
      );
  return { status: () => problemRows("files", findings()) };
}
