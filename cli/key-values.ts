/** Parses options such as `--meta team=shop`. */
import { FabricError } from "../base/errors/index.ts";

/** The separator is `=`, or `:` as in Consul. Later values replace earlier ones. @throws CLI_USAGE */
export function keyValues(option: string, texts: readonly string[] = []): Readonly<Record<string, string>> {
  return Object.fromEntries(
    texts.map((text) => {
      const [, key, value] = /^([^=:]+)[=:](.*)$/s.exec(text) ?? [];
      if (key !== undefined && value !== undefined) return [key, value];
      throw new FabricError(
        "CLI_USAGE",
        `read ${option} ${JSON.stringify(text)}: expected KEY=VALUE, for example rack=7`,
      );
    }),
  );
}
