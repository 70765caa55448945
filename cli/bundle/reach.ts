/**
 * Finds the sources that a command can run, so that its start compares only those with the bundle. Comparing all of them would
 * take longer than the command.
 *
 * `heddle NAME` runs the program, and loads on demand only what `cli/definitions/NAME.ts` and its imports name. Commands without
 * such a file, among them the processes, compare all sources.
 */
import type { Metafile } from "esbuild";

const definition = /^cli\/definitions\/([a-z]+)\.ts$/;

/**
 * Returns the paths by command. `startedBy` returns the entry points that a source starts by their file name, such as threads.
 */
export function reachOfCommands(
  { inputs }: Metafile,
  program: string,
  startedBy: (path: string) => readonly string[],
): ReadonlyMap<string, ReadonlySet<string>> {
  const pathOf = (module: string) => module.split("?")[0] ?? "";
  const closure = (first: readonly string[], isLazyFollowed: (module: string) => boolean) => {
    const reached = new Set(first);
    for (const module of reached) {
      for (const { path, kind } of inputs[module]?.imports ?? [])
        if (kind !== "dynamic-import" || isLazyFollowed(module)) reached.add(path);
      for (const entry of startedBy(pathOf(module))) reached.add(entry);
    }
    return [...reached].map(pathOf);
  };
  const shared = closure([program], (module) => !module.startsWith("cli/definitions/"));
  return new Map(
    Object.keys(inputs).flatMap((module) => {
      const command = definition.exec(module)?.[1];
      return command ? [[command, new Set([...shared, ...closure([module], () => true)])]] : [];
    }),
  );
}
