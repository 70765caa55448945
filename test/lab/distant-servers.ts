/** Servers without agents at the sites of a `DistantLab`, which join with `--public-address`. */
import type { ServerList } from "../../api/index.ts";
import { waitFor } from "./command.ts";
import { DistantLab } from "./distant-lab.ts";
import { GrownFabric } from "./grown-fabric.ts";
import type { Host } from "./host.ts";
import { askApi } from "./local-api.ts";
import { joinLine } from "./start.ts";

export const publicly = ({ publicAddress = "" }: Host) => ["--public-address", publicAddress];

/** Changes the address from which other sites see the host. It must be in the range of the site, if that has one. */
export function changePublicAddress(lab: DistantLab, host: Host, address: string): void {
  const gateway = lab.gatewayOf(host);
  if (host.publicAddress === undefined) {
    lab.router.run(["ip", "route", "add", address, "via", gateway.address]);
    gateway.run(["ip", "address", "add", address, "dev", "eth0"]);
    gateway.run(["nft", `insert rule ip gateway outbound oifname eth0 snat to ${address}`]);
  } else if (host.publicAddress === host.address) {
    const input = `address delete ${host.address}/24 dev eth0
      address add ${address}/24 dev eth0
      route replace default via ${address.replace(/\d+$/, "1")}\n`;
    host.run(["ip", "-batch", "-"], { input });
    host.address = address;
  } else {
    const input = `delete element ip gateway inward { ${host.publicAddress} }
      delete element ip gateway outward { ${host.address} }
      add element ip gateway inward { ${address} : ${host.address} }
      add element ip gateway outward { ${host.address} : ${address} }\n`;
    gateway.run(["nft", "-f", "-"], { input });
  }
  // The gateway would keep translating the host's flows as before.
  for (const end of ["--orig-src", "--reply-src"]) gateway.tryRun(["conntrack", "-D", end, host.address]);
  host.publicAddress &&= address;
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
    return joinLine([`${address}:8502`], token);
  }

  /** Returns the error with which a start ends. */
  async refusal(host: Host, ...options: readonly string[]): Promise<string> {
    const process = this.launch(host, ...options);
    await waitFor(`${host.name} to be refused`, () => !process.running || process.stdout !== "");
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
