/**
 * The network settings that tailscaled makes on Linux, without its program: the link, the routing rules, table 52 and the
 * chains of iptables. The lab's router is the tailnet and its exit node. A veth without ARP stands for the tun device.
 */
import type { Host } from "./host.ts";

const link = "tailscale0";
const mac = "02:00:00:00:64:01";
const ownMark = "fwmark 0x80000/0xff0000";

const batch = (host: Host, lines: string, family = "-4") =>
  host.run(["ip", family, "-batch", "-"], { input: `${lines}\n` });

/** Returns the host's address in the tailnet. */
export function joinTailnet(host: Host, router: Host): string {
  const address = `100.80.0.${host.address.split(".").at(-1)}`;
  const port = `ts-${host.name}`;
  const settings = `address ${mac} mtu 1280 arp off`;
  batch(
    router,
    `link add ${port} ${settings} up type veth peer name ${link} ${settings} netns ${host.netns}`,
  );
  batch(router, `route add ${address} dev ${port}`);
  batch(host, `link set ${link} up\naddress add ${address}/32 dev ${link}`);
  batch(host, `route add 100.80.0.0/24 dev ${link} table 52`);
  const rules = `rule add priority 5210 ${ownMark} lookup main
    rule add priority 5230 ${ownMark} lookup default
    rule add priority 5250 ${ownMark} unreachable
    rule add priority 5270 lookup 52`;
  for (const family of ["-4", "-6"]) batch(host, rules, family);
  const input = [
    "*filter",
    ":ts-input - [0:0]",
    ":ts-forward - [0:0]",
    "-A INPUT -j ts-input",
    "-A FORWARD -j ts-forward",
    `-A ts-input -s ${address} -i lo -j ACCEPT`,
    `-A ts-input -s 100.64.0.0/10 ! -i ${link} -j DROP`,
    `-A ts-input -i ${link} -j ACCEPT`,
    `-A ts-forward -i ${link} -j MARK --set-xmark 0x40000/0xff0000`,
    "-A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT",
    `-A ts-forward -s 100.64.0.0/10 -o ${link} -j DROP`,
    `-A ts-forward -o ${link} -j ACCEPT`,
    "COMMIT\n",
  ].join("\n");
  host.run(["iptables-restore", "--noflush"], { input });
  return address;
}

/** Acts as `tailscale set --exit-node`. The lab's segments stay outside, as with `--exit-node-allow-lan-access`. */
export function useExitNode(host: Host): void {
  batch(host, `route add default dev ${link} table 52`);
  batch(host, "route add throw 127.0.0.0/8 table 52\nroute add throw 10.77.0.0/16 table 52");
  batch(host, `route add default dev ${link} table 52`, "-6");
}
