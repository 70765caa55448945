/**
 * Finds the sources that a command cannot run, so that its start need not compare them with the bundle. Comparing all sources
 * takes as long as a start of Node, of which a command may take three.
 *
 * `heddle NAME` runs the program, and loads on demand only what `cli/definitions/NAME.ts` and its imports name. Commands without
 * such a file, among them the processes, compare all sources.
 */
import type { ModuleInfo, OutputChunk } from "rolldown";

const definition = /\/cli\/definitions\/([a-z-]+)\.ts$/;

/** Returns absolute paths by command. */
export function unreachedByCommand(
  chunks: readonly OutputChunk[],
  infoOf: (module: string) => ModuleInfo | null,
): ReadonlyMap<string, ReadonlySet<string>> {
  const modules = chunks.flatMap(({ moduleIds }) => moduleIds);
  const byName = new Map(chunks.map((chunk) => [chunk.fileName, chunk]));
  const byModule = new Map(chunks.flatMap((chunk) => chunk.moduleIds.map((id) => [id, chunk])));
  for (const chunk of chunks) if (chunk.facadeModuleId) byModule.set(chunk.facadeModuleId, chunk);
  const onDemand = Map.groupBy(
    modules.flatMap((id) => infoOf(id)?.dynamicallyImportedIds.map((to) => ({ id, to })) ?? []),
    ({ id }) => byModule.get(id),
  );
  const unreached = (first: string) => {
    const own = new Set([first]);
    for (const id of own)
      for (const next of infoOf(id)?.importedIds ?? []) if (definition.test(next)) own.add(next);
    const reached = new Set([byName.get("launch.cjs"), byName.get("program.cjs")]);
    for (const chunk of reached) {
      for (const name of chunk?.imports ?? []) reached.add(byName.get(name));
      for (const { id, to } of onDemand.get(chunk) ?? [])
        if (own.has(id) || !definition.test(id)) reached.add(byModule.get(to));
      // `ownFile` finds an entry point by the name of its source.
      for (const [, name] of chunk?.code.matchAll(/`([\w-]+)\.ts`/g) ?? [])
        reached.add(byName.get(`${name}.cjs`));
    }
    return new Set(modules.filter((id) => !reached.has(byModule.get(id))));
  };
  return new Map(
    modules.flatMap((id) => {
      const command = definition.exec(id)?.[1];
      return command ? [[command, unreached(id)]] : [];
    }),
  );
}
