import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { defaultUses } from "../uses.ts";
import { ipsec } from "./ipsec.ts";

const uses = { ...defaultUses("/data"), pools: [{ network: "shop", cidr: parseCidr("10.50.0.0/16") }] };
const tunnel = "tmpl src 10.77.1.11 dst 10.77.2.13\\\t\tproto esp reqid 0 mode tunnel\\";
const policy = (to: string, rest: string, from = "0.0.0.0/0") =>
  `src ${from} dst ${to} \\\tdir out priority 0 ptype main \\\t${rest}\n`;

test.each([
  ["a tunnel for everything", policy("0.0.0.0/0", tunnel), 1],
  ["a tunnel for another range", policy("192.168.0.0/16", tunnel), 0],
  ["a tunnel for the host's own address", policy("0.0.0.0/0", tunnel, "192.168.7.2/32"), 0],
  ["a tunnel that exempts the pool", policy("0.0.0.0/0", tunnel) + policy("10.50.0.0/16", ""), 0],
  ["a tunnel for marked packets", policy("0.0.0.0/0", `mark 0x7/0xffffffff \\\t${tunnel}`), 0],
  ["a tunnel behind an interface", policy("0.0.0.0/0", `${tunnel}\tif_id 0x7\\`), 0],
])("judges %s", (_, policies, problems) => {
  expect(ipsec.judge(policies, uses)).toHaveLength(problems);
});
