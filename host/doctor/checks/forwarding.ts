/**
 * Forwarding that a release before 0.8.0 has turned on for all packets: in the kernel, or by a file that its doctor wrote.
 * A VPN or virtual machines may rely on it by now, so the operator runs these fixes.
 */
import type { Family } from "../../../base/addr/index.ts";
import { ownForwarding, type UnmarkedForwarding } from "../../../overlay/index.ts";
import { dropOf, type PacketFilter } from "../../firewalls/filter/packet-filter.ts";
import { readFilters } from "../../firewalls/filter/read-filters.ts";
import { externalHosts } from "../../firewalls/filter/required-flows.ts";
import { iptablesCommand } from "../../firewalls/iptables.ts";
import { type Check, type Finding, shellLine } from "../check.ts";
import type { HostView } from "../host-view.ts";

/** A file in an earlier folder hides files with the same name in later ones (sysctl.d(5)). */
const folders = ["/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d"];
/** Read last by procps; systemd reads it through a link in /etc/sysctl.d. */
const lastFile = "/etc/sysctl.conf";
const formerFile = "/etc/sysctl.d/99-zz-heddle.conf";

const settings = { 4: "net.ipv4.ip_forward", 6: "net.ipv6.conf.all.forwarding" } as const;
/** A name may contain slashes, and a leading hyphen that ignores errors. */
const lines = {
  4: /^\s*-?net[./]ipv4[./](?:ip_forward|conf[./]all[./]forwarding)\s*=\s*(\d+)/gm,
  6: /^\s*-?net[./]ipv6[./]conf[./]all[./]forwarding\s*=\s*(\d+)/gm,
} as const;

export interface ForwardingFacts {
  readonly hasFormerFile: boolean;
  /** Without the families that the operator's own files turn on. */
  readonly unmarked: readonly UnmarkedForwarding[];
  readonly filters: readonly PacketFilter[];
}

export const forwarding: Check<ForwardingFacts> = {
  name: "forwarding",
  code: "host-forwarding",
  async read(host, { unmarkedForwarding = [] }) {
    const hasFormerFile = host.read(formerFile) !== undefined;
    const unmarked = unmarkedForwarding.filter(
      ({ family, links }) => links.length > 1 && !isRouter(host, family),
    );
    if (unmarked.length === 0) return { hasFormerFile, unmarked, filters: [] };
    const { filters, unread } = await readFilters(host);
    return unread.length > 0 ? undefined : { hasFormerFile, unmarked, filters };
  },
  whyUnknown: () => "the rules of the firewall could not be listed",
  judge({ hasFormerFile, unmarked, filters }) {
    if (!hasFormerFile) return unmarked.flatMap((each) => openRoute(each, filters) ?? []);
    return [
      {
        summary: `${formerFile} of an earlier fix makes this host a router for other machines at each boot`,
        fix: `delete the file, and ${reboot}; to keep the host a router, rename the file`,
      },
    ];
  },
};

/** No command, because an operator might paste it without a plan for the host's containers. */
const reboot =
  "reboot the host when it suits you, so that only the programs that need forwarding turn it on again";

function openRoute(
  { family, links }: UnmarkedForwarding,
  filters: readonly PacketFilter[],
): Finding | undefined {
  const packet = { hook: "forward", protocol: "tcp", port: 8080, from: externalHosts[family] } as const;
  // Guests may call the outside.
  const entries = links.filter(({ isGuest }) => !isGuest);
  const open = entries
    .flatMap((entry) =>
      links.flatMap((exit) =>
        exit === entry ? [] : { ...packet, inLink: entry.name, outLink: exit.name, to: exit.ip },
      ),
    )
    .find((each) => !filters.some((filter) => dropOf(filter, each)));
  if (!open) return undefined;
  const docker = filters.find((filter) => filter.family === family && filter.chains.has("DOCKER-USER"));
  const guests = links.filter(
    ({ name, isGuest }) => isGuest && !(docker && /^(?:docker|br-[0-9a-f]{12}$)/.test(name)),
  );
  const close = docker
    ? [...iptablesCommand(docker), "-P", "FORWARD", "DROP"]
    : ["sysctl", "-w", `${settings[family]}=${ownForwarding}`];
  return {
    summary: `an earlier release turned on IPv${family} forwarding for all packets, so this host routes from ${open.inLink} to ${open.outLink} for other machines, although no file in /etc/sysctl.d sets ${settings[family]} = 1`,
    fix: guests.length > 0 ? reboot : shellLine([close]),
  };
}

/** If several files have the setting, the one with the last file name applies, whatever its folder. */
function isRouter(host: HostView, family: Family): boolean {
  const paths = new Map<string, string>();
  for (const folder of folders)
    for (const name of host.list(folder))
      if (name.endsWith(".conf") && !paths.has(name)) paths.set(name, `${folder}/${name}`);
  const inOrder = [...paths].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, path]) => path);
  const text = [...inOrder, lastFile].map((path) => host.read(path) ?? "").join("\n");
  return Number([...text.matchAll(lines[family])].at(-1)?.[1] ?? 0) !== 0;
}
