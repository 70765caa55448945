/** Rules that the kernels of the labs may be unable to load. test/e2e/unknown-rules.test.ts has the others. */
import { expect, test } from "vitest";
import { iptablesTable } from "./iptables.ts";
import { unknownRulesOf } from "./walk.ts";

test.each([
  ["FORWARD -m invented --option 1 -j LOG", "host: the match invented"],
  ["FORWARD -j INVENTED", "host: the target INVENTED"],
  ["FORWARD -m set --match-set list src --packets-gt 9 -j DROP", "host: the match set"],
  ["INPUT -m set --match-set addresses-and-ports src,src -j DROP", "tunnel: the match set"],
  // kube-proxy, with iptables and with IPVS.
  ["FORWARD -m conntrack --ctstate INVALID -m nfacct --nfacct-name  dropped -j DROP", ""],
  ["INPUT -m set --match-set KUBE-LOAD-BALANCER-SOURCE-CIDR dst,dst,src -j RETURN", ""],
  ["INPUT -m conntrack --ctstate NEW -m set --match-set KUBE-IPVS-IPS dst -j REJECT", ""],
])("%s is judged as %j", (rule, expected) => {
  const saved = `*filter\n:INPUT DROP [0:0]\n:FORWARD DROP [0:0]\n-A ${rule}\nCOMMIT\n`;
  const table = iptablesTable(saved, "ip", "filter");
  const found = table && unknownRulesOf(table, { port: 4789, sourcePorts: [32_768, 60_999] });
  expect([...new Set(found?.map(({ reach, what }) => `${reach}: ${what}`) ?? ["unread"])].join()).toBe(
    expected,
  );
});
