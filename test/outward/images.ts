/**
 * The whole firewalls of providers' stock images, without their comments. The addresses of outside.ts replace those of the
 * providers' metadata services. Amazon Linux 2023 has no rules, so hosts.test.ts covers it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { sh } from "../closed/machines.ts";
import type { Host } from "../lab/host.ts";
import { enableUfw, startFirewalld } from "../lab/root/services.ts";
import { projectRoot } from "../rules/source-files.ts";
import { standIns } from "./outside.ts";

export interface Image {
  readonly name: string;
  readonly nameServer: string;
  /** Loads the rules, as the image does before Docker starts. */
  readonly boot: (host: Host) => unknown;
  /** Loads the rules again, after the operator has made the fixes permanent as troubleshooting.md says. */
  readonly reload?: (host: Host) => unknown;
  /** The problems that the doctor reports, before and after `heddle docker install --dns`. */
  readonly problems: readonly [before: RegExp | undefined, after: RegExp | undefined];
}

function load(host: Host, program: string, rules: readonly string[]): void {
  sh(host, rules.map((rule) => `${program} ${rule}`).join("\n"));
}

/** Oracle reserves the link-local range for its services, and the iSCSI targets of the disks for root. */
function oracleServices(chain: string): string[] {
  const root = "-m owner --uid-owner 0";
  const accepted = [
    ...["0.2", "2.0/24", "4.0/24", "5.0/24"].map((to) => `-d 169.254.${to} -p tcp ${root} --dport 3260`),
    "-d 169.254.0.2 -p tcp --dport 80",
    ...["udp", "tcp"].map((protocol) => `-d ${standIns.linkLocal} -p ${protocol} --dport 53`),
    `-d 169.254.0.3 -p tcp ${root} --dport 80`,
    ...["169.254.0.4", standIns.linkLocal].map((to) => `-d ${to} -p tcp --dport 80`),
    ...[67, 69, 123].map((port) => `-d ${standIns.linkLocal} -p udp --dport ${port}`),
  ];
  return [
    `-N ${chain}`,
    `-A OUTPUT -d 169.254.0.0/16 -j ${chain}`,
    ...accepted.map((rule) => `-A ${chain} ${rule} -j ACCEPT`),
    `-A ${chain} -d 169.254.0.0/16 -p tcp -j REJECT --reject-with tcp-reset`,
    `-A ${chain} -d 169.254.0.0/16 -p udp -j REJECT --reject-with icmp-port-unreachable`,
  ];
}

const bridges = "DNS of containers on Docker's bridges";
const hostNetwork = "DNS of containers in the host's network";

export const images: readonly Image[] = [
  {
    // /etc/iptables/rules.v4, as www.cflee.com/posts/oci-first-look-2 and wiki.drake.org.uk quote it. The end of the
    // last chain is from copies of the file on GitHub.
    name: "Oracle Cloud's Ubuntu",
    nameServer: standIns.linkLocal,
    boot: (host) =>
      load(host, "iptables", [
        "-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT",
        ...["-p icmp", "-i lo", "-p udp --sport 123"].map((rule) => `-A INPUT ${rule} -j ACCEPT`),
        "-A INPUT -p tcp -m state --state NEW --dport 22 -j ACCEPT",
        ...["INPUT", "FORWARD"].map((chain) => `-A ${chain} -j REJECT --reject-with icmp-host-prohibited`),
        ...oracleServices("InstanceServices"),
      ]),
    problems: [/^iptables blocks DNS of containers$/, new RegExp(`${bridges}.*${hostNetwork}`, "s")],
  },
  {
    // firewalld's zone `public`, and the same chain in /etc/firewalld/direct.xml (www.cflee.com/posts/oci-first-look-2).
    name: "Oracle Linux",
    nameServer: standIns.linkLocal,
    async boot(host) {
      const rules = oracleServices("BareMetalInstanceServices");
      const lines = rules.map((rule) => `<passthrough ipv="ipv4">${rule}</passthrough>`);
      host.run(["sh", "-c", "cat >/etc/firewalld/direct.xml"], {
        input: `<direct>${lines.join("\n")}</direct>`,
      });
      await startFirewalld(host);
    },
    reload(host) {
      const page = readFileSync(join(projectRoot, "docs/operations/troubleshooting.md"), "utf8");
      sh(host, `${/^firewall-cmd --permanent --direct .*/m.exec(page)}; firewall-cmd --reload`);
    },
    problems: [/^firewalld blocks traffic between containers/, new RegExp(hostNetwork)],
  },
  {
    // iptables-setup and ip6tables-setup in overlay-lakitu of ChromiumOS's board-overlays. Google's manual adds SSH.
    name: "Google's Container-Optimized OS",
    nameServer: standIns.linkLocal,
    boot(host) {
      const common = [
        ...["INPUT", "FORWARD", "OUTPUT"].map((chain) => `-P ${chain} DROP`),
        "-A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT",
        "-A OUTPUT -m state --state NEW,ESTABLISHED,RELATED -j ACCEPT",
      ];
      const accepting = (...rules: readonly string[]) =>
        ["INPUT -i lo", "OUTPUT -o lo", "INPUT -p tcp --dport 22", ...rules].map(
          (rule) => `-A ${rule} -j ACCEPT`,
        );
      load(host, "iptables", [...common, ...accepting("INPUT -p icmp")]);
      load(host, "ip6tables", [
        ...common,
        ...accepting("INPUT -p icmpv6", "OUTPUT -p icmpv6", "INPUT -p udp --dport 546"),
      ]);
    },
    problems: [/^iptables blocks DNS of containers$/, new RegExp(bridges)],
  },
  {
    // Azure/WALinuxAgent#914 and #2429. The agent's class NfTables writes the table `walinuxagent` instead.
    name: "Azure's images with waagent",
    nameServer: standIns.routed,
    boot(host) {
      const rules = [
        "--dport 53 -j ACCEPT",
        "-m owner --uid-owner 0 -j ACCEPT",
        "-m conntrack --ctstate INVALID,NEW -j DROP",
      ];
      load(host, `iptables -t security -A OUTPUT -d ${standIns.routed} -p tcp`, rules);
      const rule = `ip daddr ${standIns.routed} tcp dport != 53 skuid != 0 ct state invalid,new counter drop`;
      host.run([
        "nft",
        `table ip walinuxagent { chain output { type filter hook output priority 0; ${rule}; }; }`,
      ]);
    },
    problems: [undefined, undefined],
  },
  {
    // Vultr publishes no rules. Its users' scripts describe ufw's defaults, with SSH open.
    name: "Vultr's Ubuntu",
    nameServer: standIns.routed,
    boot(host) {
      host.run(["ufw", "allow", "22/tcp"]);
      enableUfw(host);
    },
    problems: [/^ufw blocks DNS of containers$/, new RegExp(bridges)],
  },
];
