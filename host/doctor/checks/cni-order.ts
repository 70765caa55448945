/** Container runtimes use the first network list by file name, so Heddle's is ignored when another one sorts before it. */
import type { Check } from "../check.ts";

const folder = "/etc/cni/net.d";

/** The facts are the files that runtimes read, in that order. */
export const cniOrder: Check<readonly string[]> = {
  name: "cni",
  read: (host) => host.list(folder).filter((name) => /\.(conflist|conf|json)$/.test(name)),
  judge: (names) => {
    const own = names.findIndex((name) => name.includes("heddle"));
    if (own <= 0) return [];
    const others = names.slice(0, own).map((name) => `${folder}/${name}`);
    const commands = others.map((path) => ["mv", path, `${path}.off`]);
    return [{ code: "host-cni", facts: { others, commands } }];
  },
};
