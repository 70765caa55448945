/** Finds what the finish of an upgrade will refuse in the lists on this host, also in those that no container has used since. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { isFabricError } from "../../base/errors/index.ts";
import { parseJson } from "../../base/text/index.ts";
import type { NetworkDirectory } from "../endpoint/ports.ts";
import { parseConfig } from "./config.ts";
import { configuration } from "./list-names.ts";
import { chooseNetwork } from "./list-network.ts";

/** Those of most runtimes, and of Nomad. */
const usualDirectories = ["/etc/cni/net.d", "/opt/cni/config"];
const fileShape = z.looseObject({ plugins: z.array(z.looseObject({})).optional() });

export async function flawsOfLists(
  networks: NetworkDirectory,
  directories = usualDirectories,
): Promise<string[]> {
  const flaws: string[] = [];
  const tolerates = (flaw: string) => flaws.push(flaw) > 0;
  for (const directory of directories) {
    const names = await readdir(directory).catch(() => []);
    for (const name of names.filter((each) => configuration.test(each))) {
      const file = fileShape.safeParse(
        parseJson(await readFile(join(directory, name), "utf8").catch(() => "")),
      ).data;
      for (const plugin of file ? (file.plugins ?? [file]) : []) {
        try {
          const config = parseConfig(Buffer.from(JSON.stringify({ ...plugin, name: file?.["name"] })));
          chooseNetwork({ networks, tolerates }, config);
        } catch (error) {
          // The entry is another plugin's, or is refused already.
          if (!isFabricError(error)) throw error;
        }
      }
    }
  }
  return flaws;
}
