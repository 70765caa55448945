/** The hosts that the ports of a public member admit. */
import { expect, test } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import { admittedBy } from "./peer-access.ts";

const at = (n: number) => parseIp(`203.0.113.${n}`);
const server = (n: number) => ({ name: `s${n}`, privateAddress: at(n), publicAddress: at(n) });

test("admittedBy() has the members and the guests, but no former server and no guest whose time is over", () => {
  const members = [{ id: "1", name: "s1", address: at(1), isLearner: false }];
  const whereabouts = [
    server(1),
    server(2),
    { ...server(3), untilMs: 2000 },
    { ...server(4), untilMs: 1000 },
  ];
  expect(new Set(admittedBy({ members, whereabouts }, 1000))).toEqual(new Set([at(1), at(3)]));
});
