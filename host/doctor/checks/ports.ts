/** A port on which Heddle listens is used by another program. ss(8) shows which one, but only to root. */
import { isDeepStrictEqual } from "node:util";
import { type Ip, isIp, joinHostPort, parseIp } from "../../../base/addr/index.ts";
import { installCommand } from "../../../base/problems/index.ts";
import type { Check, HostProblem } from "../check.ts";
import type { HostView } from "../host-view.ts";
import { containerDns, type HostUses, type ListenAddress } from "../uses.ts";

export interface Listener {
  readonly protocol: "tcp" | "udp";
  /** `*` means all addresses. */
  readonly address: string;
  readonly port: number;
  /** Undefined for ports of the kernel, and for programs hidden from this user. */
  readonly program?: string;
  readonly pid?: number;
  /** Further processes with the same socket. systemd keeps those of Heddle, and its new children have them for a moment. */
  readonly sharers?: readonly number[];
  /** For a program on port 53: the shell commands that keep it off the address of the containers' DNS. */
  readonly steps?: readonly string[];
}

export const ports: Check<readonly Listener[]> = {
  name: "ports",
  needsRoot: true,
  read: async (host) => {
    const listeners = await readListeners(host);
    const isInTheWay = ({ address, port, program }: Listener) =>
      port === containerDns.port &&
      ["*", containerDns.ip].includes(address) &&
      !program?.startsWith("heddle");
    if (!listeners?.some(isInTheWay)) return listeners;
    const { listenElsewhere } = await import("../name-server-fix.ts");
    return listeners.map((each) =>
      isInTheWay(each) ? { ...each, steps: listenElsewhere(each, host) } : each,
    );
  },
  // Heddle needs ss for nothing else, so a small host may lack it.
  whyUnknown: (host) => {
    const install = installCommand(host.read("/etc/os-release") ?? "", {
      debian: "iproute2",
      redhat: "iproute",
    });
    return `the program ss is missing or failed; run \`${install}\``;
  },
  judge: (listeners, uses) => {
    const others = listeners.filter(
      ({ pid, sharers = [] }) => !uses.pids.some((own) => own === pid || sharers.includes(own)),
    );
    return requiredPorts(uses).flatMap((each): HostProblem[] => {
      const other = others.find((listener) => conflicts(listener, each));
      return other ? [portProblem(each, other)] : [];
    });
  },
};

const anyAddress = "0.0.0.0";

/**
 * ss lists the processes before the sockets, so a socket that a starting Heddle opens in between has no program. Such a listener
 * counts only if a second run has it too. The kernel's tunnels never have a program, and cause no second run.
 */
async function readListeners(host: HostView): Promise<Listener[] | undefined> {
  const list = async () => (await host.run(["ss", "-Hlntup"]))?.split("\n").flatMap(listenerOf);
  const first = await list();
  const nameless = first?.filter(({ program }) => program === undefined) ?? [];
  if (!nameless.some(({ protocol, port }) => protocol === "tcp" || port === containerDns.port)) return first;
  return (await list())?.filter(
    (each) => each.program !== undefined || nameless.some((earlier) => isDeepStrictEqual(earlier, each)),
  );
}

/** Returns the ports that must be free. The kernel shares the VXLAN port among devices, but not with a program. */
function requiredPorts({ listens, vxlanPort, wireguard }: HostUses): readonly ListenAddress[] {
  const tunnel = (option: string, port: number | undefined): ListenAddress[] =>
    port === undefined ? [] : [{ ip: parseIp(anyAddress), port, protocols: ["udp"], option }];
  return [...listens, ...tunnel("--vxlan-port", vxlanPort), ...tunnel("--wireguard-port", wireguard?.port)];
}

function conflicts({ protocol, address, port, program }: Listener, required: ListenAddress): boolean {
  if (port !== required.port || !required.protocols.includes(protocol)) return false;
  if (required.option === "--vxlan-port") return program !== undefined;
  if (required.option === "--wireguard-port") return program?.startsWith("wireguard") === false;
  return address === "*" || address === required.ip || required.ip === anyAddress;
}

function portProblem({ ip, port, option }: ListenAddress, listener: Listener): HostProblem {
  const code = "host-ports";
  if (ip === containerDns.ip && port === containerDns.port)
    return { code, facts: { kind: "dns", ...listener } };
  const other = option && `${option} ${suggestion(option, ip, port + 10)}`;
  return { code, facts: { kind: "other", ...listener, other } };
}

function suggestion(option: string, ip: Ip, port: number): string {
  if (option === "--plain-http") return joinHostPort(ip, port);
  return option.endsWith("-port") ? `${port}` : `127.0.0.1:${port}`;
}

/** Parses a line such as `udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=7,fd=12))`. */
function listenerOf(line: string): Listener[] {
  const [protocol, , , , local = ""] = line.split(/\s+/);
  if (protocol !== "tcp" && protocol !== "udp") return [];
  const colon = local.lastIndexOf(":");
  const text = local
    .slice(0, colon)
    .replace(/%.*$/, "")
    .replace(/^\[(.*)\]$/, "$1");
  const isAny = text === "*" || text === "::" || text === anyAddress;
  const [, program, pid] = /users:\(\("([^"]*)",pid=(\d+)/.exec(line) ?? [];
  const [, ...sharers] = [...line.matchAll(/",pid=(\d+)/g)].map(([, each]) => Number(each));
  return [
    {
      protocol,
      address: isAny ? "*" : isIp(text) ? parseIp(text) : text,
      port: Number(local.slice(colon + 1)),
      ...(program !== undefined && { program, pid: Number(pid) }),
      ...(sharers.length > 0 && { sharers }),
    },
  ];
}
