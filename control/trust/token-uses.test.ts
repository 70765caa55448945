import { expect, test } from "vitest";
import { MemoryStore, type Store } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { gated } from "../../test/fixtures/gated-store.ts";
import { createKeyPair } from "./authority.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { parseToken } from "./join-token.ts";
import type { TokenSpec } from "./join-tokens.ts";

const roundTripMs = 100;

/** Three servers, of which the first is beside the leader of the store. A transaction takes one or two round trips. */
async function open(spec: TokenSpec) {
  const clock = new ManualClock(Date.now());
  const store = new MemoryStore({ clock });
  let writes = 0;
  const distant = (delayMs: number): Store =>
    gated(store, {
      async beforeTxn({ compare = [], success, failure = [] }) {
        // Consul's limit.
        expect(compare.length + success.length + failure.length).toBeLessThanOrEqual(64);
        if (compare.length > 0) writes++;
        await clock.sleep(delayMs);
      },
    });
  const issuers = [1, 2, 2].map(
    (trips) => new CertificateIssuer({ store: distant(trips * roundTripMs), clock }),
  );
  const near = new CertificateIssuer({ store, clock });
  const { id: tokenId, secret, isEphemeral = false } = parseToken((await near.createToken(spec)).text);
  const { request } = await createKeyPair();
  async function joinAll(nodes: readonly string[]) {
    let isOver = false;
    const joins = Promise.allSettled(
      nodes.map(async (node, at) => issuers[at % 3]?.enroll({ node, tokenId, secret, request, isEphemeral })),
    ).finally(() => (isOver = true));
    while (!isOver) await clock.advance(1);
    return (await joins).map((join) => (join.status === "fulfilled" ? "admitted" : join.reason.code));
  }
  const usesLeft = async () => (await near.tokens.list()).map((token) => token.usesLeft);
  return { joinAll, usesLeft, issued: () => near.authorities.issued(), writes: () => writes };
}

const names = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);

test.each([false, true])(
  "fifty joins at three distant servers all succeed (ephemeral: %s)",
  async (ephemeral) => {
    const { joinAll, usesLeft, writes } = await open({ ephemeral, uses: 60 });
    expect(await joinAll(names(50))).toEqual(Array(50).fill("admitted"));
    expect(await usesLeft()).toEqual([10]);
    expect(writes()).toBeLessThan(100);
  },
);

test("a token admits exactly as many nodes as it has uses", async () => {
  const { joinAll, usesLeft, issued } = await open({ ephemeral: true, uses: 37 });
  const results = await joinAll(names(50));
  expect(results.toSorted()).toEqual([
    ...Array(13).fill("CONTROL_TOKEN_REFUSED"),
    ...Array(37).fill("admitted"),
  ]);
  expect([await usesLeft(), (await issued()).length]).toEqual([[], 37]);
});

test.each([false, true])(
  "a repeated request spends no use, and succeeds after the last one (ephemeral: %s)",
  async (ephemeral) => {
    const { joinAll, usesLeft } = await open({ ephemeral, uses: 2 });
    expect(await joinAll(Array(6).fill("n1"))).toEqual(Array(6).fill("admitted"));
    expect(await usesLeft()).toEqual([1]);
    await joinAll(["n2"]);
    expect(await joinAll(["n2", "n3"])).toEqual(["admitted", "CONTROL_TOKEN_REFUSED"]);
  },
);
