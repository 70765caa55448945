/** A file of nftables that opens one published port, and begins with `flush ruleset` as Debian's does. */
import { test } from "vitest";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

const rules = `flush ruleset
table inet filter {
  chain input {
    type filter hook input priority filter; policy drop
    ct state established,related accept
    iif lo accept
    meta l4proto ipv6-icmp accept
  }
  chain forward {
    type filter hook forward priority filter; policy drop
    ct state established,related accept
    iifname docker0 accept
    iifname "br-*" accept
    meta l4proto { tcp, udp } ct original proto-dst 7001 accept
  }
}
`;

test(
  "with an nftables file, a neighbour reaches no more than with plain Docker",
  { timeout: comparisonMs },
  () =>
    compareWithDocker({
      ipv6: "ip6tables",
      enable({ machine }) {
        machine.write("etc/nftables.conf", rules);
        machine.sh("systemctl enable --now nftables");
      },
      // Docker restores its rules only when it starts.
      reload: "systemctl reload nftables; systemctl restart docker",
      open: ["port on all addresses tcp4", "port on all addresses udp6"],
      differences: { "ports of the fabric": /fixed: Heddle's server tcp/ },
    }),
);
