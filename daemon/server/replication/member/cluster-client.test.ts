import { expect, test } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import type { EtcdAdmin, EtcdStatus } from "../../../../store/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import { clientAddress, clientUrl, peerUrl } from "./addresses.ts";
import { ClusterClient } from "./cluster-client.ts";
import { memberLimits } from "./limits.ts";

const own = parseIp("192.0.2.1");
const known = [own, parseIp("192.0.2.2"), parseIp("192.0.2.3")].map((address, at) => ({
  id: `${at + 1}`,
  name: `s${at + 1}`,
  address,
  isLearner: false,
}));

/** Returns the second view of a cluster whose third member has changed its status after the first. */
async function viewAfter(change: Partial<EtcdStatus> | "refuses" | "hangs") {
  const clock = new ManualClock();
  let third: typeof change = {};
  let lists = 0;
  const admin: Pick<EtcdAdmin, "status" | "currentMembers"> = {
    async status(at, timeoutMs) {
      const id = known.find(({ address }) => clientAddress(address) === at)?.id ?? "";
      const changed = id === "3" ? third : {};
      if (changed === "hangs") await clock.sleep(timeoutMs);
      if (typeof changed === "string") throw new Error("no answer");
      const facts = { version: "3.6.0", databaseBytes: 1, usedBytes: 1, alarms: [], isLearner: false };
      return { ...facts, id, leaderId: "1", progress: { entry: 50, revision: 20 }, ...changed };
    },
    async currentMembers() {
      lists++;
      return known.map((each) => ({
        ...each,
        peerUrl: peerUrl(each.address),
        clientUrl: clientUrl(each.address),
      }));
    },
  };
  const client = new ClusterClient(admin as EtcdAdmin, clock, memberLimits);
  const first = await client.view(known, own);
  [third, lists] = [change, 0];
  const viewing = client.view(known, own, first.members);
  await clock.advance(memberLimits.retryMs);
  const hasListed = lists > 0;
  await clock.advance(memberLimits.probeMs - memberLimits.retryMs);
  return { first, second: await viewing, hasListed };
}

test("view() lists no members while their statuses show no change", async () => {
  const { first, second, hasListed } = await viewAfter({});
  expect([second, hasListed]).toEqual([first, false]);
});

test("view() shows new writes and alarms without a list", async () => {
  const progress = { entry: 53, revision: 23 };
  const { second, hasListed } = await viewAfter({ progress, alarms: ["NOSPACE"] });
  expect([second.members[2]?.progress, second.alarms, hasListed]).toEqual([progress, ["NOSPACE"], false]);
});

test.each([
  ["an entry of the log that is no write", { progress: { entry: 51, revision: 20 } }, "answering"],
  ["a new leader", { leaderId: "3" }, "answering"],
  ["a member without a leader", { leaderId: undefined }, "leaderless"],
  ["another member at a known address", { id: "4" }, "silent"],
  ["a refused call", "refuses", "silent"],
  ["a call that hangs", "hangs", "silent"],
] as const)("view() lists the members at once after %s", async (_, change, state) => {
  const { second, hasListed } = await viewAfter(change);
  expect([second.members[2]?.state, hasListed]).toEqual([state, true]);
});
