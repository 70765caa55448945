/** Only two servers that report each other's silence are a cut link. */
import { expect, test } from "vitest";
import { cutLinks } from "./cut-links.ts";

const row = (subject: string, what: string) =>
  ({
    name: "etcd",
    code: "etcd-member-down",
    subject,
    summary: `the etcd of ${subject} ${what}`,
    fix: "any",
  }) as const;
const silent = (subject: string) => row(subject, "does not answer");
const leaderless = (subject: string) => row(subject, "does not reach the leader");

function cutsOf(...reports: ReturnType<typeof row>[][]) {
  const common = { version: "", state: "present", isSelf: false } as const;
  return cutLinks(
    reports.map((rows, at) => ({
      ...common,
      id: `${at}`,
      name: `s${at + 1}`,
      address: `192.0.2.${at + 1}:8502`,
      rows,
    })),
  );
}

test("a cut between the leader and a follower explains their rows and their path, and no others", () => {
  const cuts = cutsOf([silent("s2")], [silent("s1"), leaderless("s2")], [leaderless("s2")]);
  expect(cuts.problems).toMatchObject([{ code: "servers-apart", subject: "s1, s2" }]);
  expect([silent("s1"), leaderless("s2"), silent("s3")].map(cuts.explain)).toEqual([true, true, false]);
  expect([cuts.separate("s2", "s1"), cuts.separate("s1", "s3")]).toEqual([true, false]);
});

test("neither a dead server nor two members without a leader are a cut link", () => {
  expect(cutsOf([silent("s3")], [silent("s3")], []).problems).toEqual([]);
  expect(cutsOf([], [leaderless("s3")], [leaderless("s2")]).problems).toEqual([]);
});
