/** The fix for a name server of the host that has the port of the containers' DNS. Loaded only if there is one. */
import { shellLine, shellOperands, shellWord } from "../../base/text/index.ts";
import type { HostView } from "./host-view.ts";

interface NameServer {
  readonly file: string;
  readonly folder: string;
  /** Begins a line with addresses. Such lines add up, so a further file cannot take an address away. */
  readonly key: string;
  /** Restricts a server that listens on all addresses, as an argument of printf(1). */
  readonly settings: string;
}

const nameServers: ReadonlyMap<string, NameServer> = new Map(
  Object.entries({
    dnsmasq: {
      file: "/etc/dnsmasq.conf",
      folder: "/etc/dnsmasq.d",
      key: "listen-address",
      settings: "bind-interfaces\\nlisten-address=127.0.0.1\\n",
    },
    unbound: {
      file: "/etc/unbound/unbound.conf",
      folder: "/etc/unbound/unbound.conf.d",
      key: "interface:",
      settings: "server:\\n  interface: 127.0.0.1\\n",
    },
  }),
);
const gatewayPattern = String.raw`\b169\.254\.1\.1\b`;

/** Returns the shell commands that restrict a known name server to other addresses; none if only its operator can tell how. */
export function listenElsewhere(
  { program = "", address }: { readonly program?: string; readonly address: string },
  host: HostView,
): readonly string[] {
  const server = nameServers.get(program);
  if (!server) return [`systemctl stop ${shellOperands(program || "PROGRAM")}`];
  const askedIn = filesWithGateway(server, host);
  const script = `/^\\s*${server.key}/s/${gatewayPattern}/127.0.0.1/`;
  const steps = [
    ...(askedIn.length > 0 ? [shellLine([["sed", "-i", "--follow-symlinks", script, ...askedIn]])] : []),
    ...(address === "*" ? [`printf '${server.settings}' > ${server.folder}/heddle.conf`] : []),
  ];
  return steps.length === 0 ? [] : [...steps, `systemctl restart ${shellWord(program)}`];
}

function filesWithGateway({ file, folder, key }: NameServer, host: HostView): readonly string[] {
  const line = new RegExp(`^[ \\t]*${key}.*${gatewayPattern}`, "m");
  const files = [file, ...host.list(folder).map((name) => `${folder}/${name}`)];
  return files.filter((each) => line.test(host.read(each) ?? ""));
}
