import { describe, expect, test, vi } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import { createKey } from "./certificates.ts";
import type { LocalMember } from "./local-member.ts";
import { publicKeyOf, type Question, seal, signClaim, unseal } from "./relocation-messages.ts";
import { type ClaimResult, judgeResults } from "./relocation-verdict.ts";
import { answerMember } from "./relocation-witness.ts";

vi.mock("../call-back.ts", () => ({ closedPorts: async () => [] }));

const from = parseIp("203.0.113.1");
const to = parseIp("203.0.113.2");
const key = createKey();
const authority = { certificate: "", key: createKey() };
const claimBy = (signer: string, previous = from) => ({
  address: to,
  signature: signClaim({ id: "a", from: previous, to }, signer),
});

/** Asks a server whose cluster has the member `a`. Returns the answer, and the addresses that its ports admit since. */
async function asked(
  question: Partial<Question>,
  { state = "silent", hasQuorum = true, source = to, sealedBy = authority } = {},
) {
  const machine = { publicKey: publicKeyOf(key) };
  const view = {
    hasQuorum,
    members: [{ id: "a", name: "s2", state, address: from, peerAddress: from, machine }],
  };
  const admitted: string[] = [];
  const local = {
    record: { authority, phase: "member" },
    options: {},
    lastView: view,
    look: async () => view,
    askPeer: async () => ({ name: "s2" }),
    access: { admitMoved: async (_: string, address: string) => void admitted.push(address) },
  } as unknown as LocalMember;
  const json = seal("question", { id: "a", nonce: "n", ...question }, sealedBy);
  const answer = unseal("answer", (await answerMember(local, json, source)) ?? "", authority);
  return { answer, admitted };
}

describe("answerMember()", () => {
  test("tells a member its source, and admits the address that the member claims", async () => {
    expect(await asked({})).toEqual({ answer: { nonce: "n", seenAs: to, listedAt: from }, admitted: [] });
    expect(await asked({ claim: claimBy(key) })).toMatchObject({
      answer: { verdict: "admitted", unreached: [] },
      admitted: [to],
    });
  });

  test.each([
    ["signed with another member's key", claimBy(createKey()), {}, "unproved"],
    ["of an earlier move", claimBy(key, parseIp("203.0.113.9")), {}, "unproved"],
    ["from another source", claimBy(key), { source: parseIp("203.0.113.9") }, undefined],
    ["while the member runs", claimBy(key), { state: "answering" }, "running"],
    ["while the member responds without a leader", claimBy(key), { state: "leaderless" }, "leaderless"],
  ])("admits no claim %s", async (_, claim, facts, verdict) => {
    const { answer, admitted } = await asked({ claim }, facts);
    expect([answer?.seenAs !== undefined, answer?.verdict, admitted]).toEqual([true, verdict, []]);
  });

  test("confirms a removal only with a quorum", async () => {
    expect((await asked({ id: "b" })).answer?.verdict).toBe("removed");
    expect((await asked({ id: "b" }, { hasQuorum: false })).answer).toEqual({ nonce: "n", seenAs: to });
  });

  test("does not answer a server of another cluster", async () => {
    const sealedBy = { certificate: "", key: createKey() };
    expect(await asked({ claim: claimBy(key) }, { sealedBy })).toEqual({ answer: undefined, admitted: [] });
  });
});

test.each(["", "null", "{}", '{"text":"{}","mac":"AA=="}'])("unseal() refuses %j", (json) => {
  expect(unseal("question", json, authority)).toBeUndefined();
});

describe("judgeResults()", () => {
  const works: ClaimResult = { name: "s1", from, verdict: "admitted", unreached: [], isAccepted: true };
  const judged = (changes: readonly Partial<ClaimResult>[], hasLeader = false) =>
    judgeResults(
      to,
      changes.map((change) => ({ ...works, ...change })),
      hasLeader,
    );

  test("moves when one server works in both directions", () => {
    expect(judged([{ unreached: [8504] }, {}])).toEqual({ kind: "move" });
  });

  test("never moves a member that another server sees at its previous address", () => {
    expect(judged([{}, { verdict: "running" }])).toMatchObject({ sighting: { original: from } });
    expect(judged([{}, { verdict: "running" }], true)).toMatchObject({ sighting: { original: undefined } });
    expect(judged([{}, { verdict: "leaderless" }])).toEqual({ kind: "wait" });
  });

  test.each([
    [{ unreached: [8505] }, "open that port"],
    [{ isAccepted: false }, `admit ${to} to TCP ports`],
    [{ verdict: "unproved" as const }, `heddle recover addresses ${to}`],
  ])("names the fix for %j", (change, fix) => {
    expect(judged([change])).toMatchObject({ sighting: { fault: { fix: expect.stringContaining(fix) } } });
  });
});
