/** Servers without agents at the sites of a `DistantLab`, which join with `--public-address`. */
import type { ServerList } from "../../api/index.ts";
import { waitFor } from "./command.ts";
import { DistantLab } from "./distant-lab.ts";
import { GrownFabric } from "./grown-fabric.ts";
import type { Host } from "./host.ts";
import { askApi } from "./local-api.ts";

export const publicly = ({ publicAddress = "" }: Host) => ["--public-address", publicAddress];

/** The host must be behind 1:1 NAT, and the address in the range of its site. */
export function changePublicAddress(lab: DistantLab, host: Host, address: string): void {
  const input = `delete element ip gateway inward { ${host.publicAddress} }
    delete element ip gateway outward { ${host.address} }
    add element ip gateway inward { ${address} : ${host.address} }
    add element ip gateway outward { ${host.address} : ${address} }\n`;
  lab.gatewayOf(host).run(["nft", "-f", "-"], { input });
  host.publicAddress = address;
}

export class DistantServers extends GrownFabric {
  readonly lab: DistantLab;
  /** The hosts whose servers may not change the network. */
  readonly unprivileged = new Set<Host>();

  constructor(lab = new DistantLab({ roundTripMs: 40 })) {
    super("server", "0.0.0.0");
    this.lab = lab;
  }

  override machine(host: Host): readonly string[] {
    const drop = ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"];
    return [...super.machine(host), ...(this.unprivileged.has(host) ? drop : [])];
  }

  /** Returns the options of a join through the server at this address. */
  through(by: Host, address = by.publicAddress): readonly string[] {
    const { token } = askApi<{ token: string }>(by, "tokens", { body: { role: "server" } });
    return ["--server", `${address}:8502`, "--join-token", token];
  }

  /** Returns the error with which a start ends. */
  async refusal(host: Host, ...options: readonly string[]): Promise<string> {
    const process = this.launch(host, ...options);
    await waitFor(`${host.name} to be refused`, () => !process.running || process.stdout !== "", 90_000);
    if (process.running) throw new Error(`${host.name} has started`);
    return process.stderr;
  }

  /** Returns the members as `NAME ROLE ADDRESS`, with `!` after those that do not answer. */
  members(at: Host): readonly string[] {
    return askApi<ServerList>(at, "servers").servers.map(
      ({ name, role, etcd }) => `${name} ${role} ${etcd?.address}${etcd?.state === "answering" ? "" : "!"}`,
    );
  }

  /** Drops the connections to a port of the host at its provider, by default from everywhere. Returns the function that opens it. */
  block(host: Host, port: number, from = "0.0.0.0/0"): () => void {
    const gateway = this.lab.gatewayOf(host);
    const rule = `ip saddr ${from} ip daddr ${host.address} tcp dport ${port} drop`;
    gateway.run(["nft", `table ip group { chain pass { type filter hook forward priority 0; ${rule}; }; }`]);
    return () => void gateway.run(["nft", "delete table ip group"]);
  }

  override async dispose(): Promise<void> {
    await super.dispose();
    await this.lab.dispose();
  }
}
