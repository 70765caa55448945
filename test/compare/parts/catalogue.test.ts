/** The fast path may serve only what the comparison tries. */
import { expect, test } from "vitest";
import { knownLinkKinds, knownQdiscs } from "../../../features/fast-path/kernel/placement.ts";
import { knownOfIptables } from "../../../host/firewalls/known/iptables.ts";
import { knownOfNft } from "../../../host/firewalls/known/nft.ts";
import { catalogue, drawParts } from "./catalogue.ts";
import { iptablesCases } from "./iptables.ts";

const served = catalogue.filter(({ isServed }) => isServed).map(({ name }) => name);
const missing = (names: readonly string[]) => names.filter((name) => !served.includes(name));

test("each known expression and statement of nftables has a rule", () => {
  const { changes, ...others } = knownOfNft;
  const names = [...Object.values(others).flat(), ...changes.map((name) => `${name} set`)];
  expect(missing(names.map((name) => `nft: ${name}`))).toEqual([]);
});

test("each known match, target and option of iptables has a rule", () => {
  const { matches, changes, ...others } = knownOfIptables;
  const options = Object.entries({ ...matches, ...changes });
  const names = [...Object.values(others).flat(), ...options.map(([name]) => name)];
  expect(missing(names.map((name) => `iptables: ${name}`))).toEqual([]);
  for (const [name, known] of options) {
    const cases = Object.entries(iptablesCases).filter(([each]) => each.split(" ")[0] === name);
    // Every rule for datagrams begins with `-d` and `-p`.
    const words = ["-d", "-p", ...cases.flatMap(([, { rules }]) => rules.join(" ").split(" "))];
    expect(words, name).toEqual(expect.arrayContaining(known === "any" ? ["-j"] : [...known]));
  }
});

test("each known kind of link and qdisc has a part", () => {
  // The laboratory has no network card, and a veth has `noqueue` by itself.
  const links = knownLinkKinds
    .filter((kind) => kind !== "device")
    .map((kind) => kind.replace(/^vlan/, "VLAN"));
  const qdiscs = knownQdiscs.filter((kind) => kind !== "noqueue");
  const nameOf = (kind: string) => (kind === "mq" ? "bond with mq" : `qdisc ${kind}`);
  expect(missing([...links, ...qdiscs.map(nameOf)].map((name) => `uplink: ${name}`))).toEqual([]);
});

test("the names of the parts are unique, and some seed draws each", { timeout: 120_000 }, () => {
  const drawn = new Set<string>();
  for (let seed = 0; seed < 5000 && drawn.size < catalogue.length; seed++)
    for (const { name } of drawParts(seed, () => true)) drawn.add(name);
  expect([...drawn].toSorted()).toEqual(catalogue.map(({ name }) => name).toSorted());
});
