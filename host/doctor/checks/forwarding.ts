/**
 * A setting in sysctl.d(5) that disables forwarding. Heddle enables it, but the next `sysctl --system`, package
 * installation or boot disables it again. If several files have the setting, the one with the last file name applies,
 * whatever its folder.
 */
import { type Check, fixedBy } from "../check.ts";

/** A file in an earlier folder hides files with the same name in later ones. */
const folders = ["/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d"];
/** Read last by procps; systemd reads it through a link in /etc/sysctl.d. */
const lastFile = "/etc/sysctl.conf";
const ownFile = "/etc/sysctl.d/99-zz-heddle.conf";

export interface SysctlFile {
  readonly path: string;
  readonly text: string;
}

/** The facts are the files in the order in which they are applied. */
export const forwarding: Check<readonly SysctlFile[]> = {
  name: "forwarding",
  code: "host-forwarding",
  read: (host) => {
    const paths = new Map<string, string>();
    for (const folder of folders)
      for (const name of host.list(folder))
        if (name.endsWith(".conf") && !paths.has(name)) paths.set(name, `${folder}/${name}`);
    const inOrder = [...paths].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, path]) => path);
    return [...inOrder.filter((path) => path !== ownFile), lastFile, ownFile].flatMap((path) => {
      const text = host.read(path);
      return text === undefined ? [] : [{ path, text }];
    });
  },
  judge: (files) => {
    const last = files.findLast(({ text }) => valueIn(text) !== undefined);
    if (last === undefined || valueIn(last.text) !== "0") return [];
    const write = `echo 'net.ipv4.ip_forward = 1' > ${ownFile}`;
    return [
      fixedBy(`${last.path} switches forwarding off, which containers need to reach anything`, {
        commands: [["sh", "-c", write]],
        reverse: [["rm", ownFile]],
      }),
    ];
  },
};

/** Returns the value of `net.ipv4.ip_forward`. The name may contain slashes, and a leading hyphen that ignores errors. */
function valueIn(text: string): string | undefined {
  const lines = text.matchAll(/^\s*-?net[./]ipv4[./](?:ip_forward|conf[./]all[./]forwarding)\s*=\s*(\d+)/gm);
  return [...lines].at(-1)?.[1];
}
