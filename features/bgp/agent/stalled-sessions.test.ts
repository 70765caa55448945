/** The reading of the kernel's lists, and its cost. test/long/frr.test.ts has a session that really stalls. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { type BgpSession, bgpLimits } from "../../../bgp/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { StalledSessions } from "./stalled-sessions.ts";

const node = "0B00010A:A003";
const router = "0100010A:00B3";

function line(local: string, remote: string, retransmissions: string, state = "01"): string {
  return `   1: ${local} ${remote} ${state} 0000005A:00000000 01:00000125 0000000${retransmissions}     0`;
}

function watching(files: Readonly<Record<string, readonly string[]>>) {
  const clock = new ManualClock();
  const reads: string[] = [];
  const stalled = new StalledSessions(clock, async function* (path) {
    reads.push(path);
    yield* files[path.replace("/proc/net/", "")] ?? expect.unreachable();
  });
  const session: BgpSession = {
    peer: "tor",
    address: "10.1.0.1",
    as: 65_000,
    isEstablished: true,
    state: "Established",
    sinceMs: clock.wallMs() - 4000,
    families: [],
  };
  /** Returns the session after the reading that was due. */
  const marked = async (change: Partial<BgpSession> = {}) => {
    stalled.mark([{ ...session, ...change }]);
    await setImmediate();
    return stalled.mark([{ ...session, ...change }])[0];
  };
  return { clock, reads, marked };
}

test("a session is down after four retransmissions, until the peer acknowledges a packet", async () => {
  const tcp = [line(node, router, "4")];
  const { clock, marked } = watching({ tcp });
  expect(await marked()).toMatchObject({ isEstablished: false, state: "Stalled" });
  tcp[0] = line(node, router, "0");
  await clock.advance(bgpLimits.stalledCheckMs);
  expect(await marked()).toMatchObject({ isEstablished: true, state: "Established" });
});

test.each([
  ["Stalled", "the peer opened the connection", [line("0B00010A:00B3", "0100010A:A003", "A")]],
  ["Established", "a few packets were lost", [line(node, router, "3")]],
  ["Established", "a closed connection retransmits", [line(node, router, "6", "04")]],
  ["Established", "a second connection works", [line(node, router, "0"), line("0B00010A:A004", router, "6")]],
  ["Established", "a connection to another port retransmits", [line(node, "0100010A:0016", "6")]],
  ["Established", "a connection to another peer retransmits", [line(node, "0200010A:00B3", "6")]],
])("the state is %s if %s", async (state, _, tcp) => {
  expect(await watching({ tcp }).marked()).toMatchObject({ state });
});

test("a session over IPv6 is found in its own list", async () => {
  const prefix = "000001FD0000000000000000";
  const { reads, marked } = watching({
    tcp6: [line(`${prefix}0B000000:A003`, `${prefix}01000000:00B3`, "4")],
  });
  expect(await marked({ address: "fd01::1" })).toMatchObject({ state: "Stalled" });
  expect(reads).toEqual(["/proc/net/tcp6"]);
});

test("a new session does not inherit the reading of the previous one", async () => {
  const { clock, marked } = watching({ tcp: [line(node, router, "4")] });
  await marked();
  expect(await marked({ sinceMs: clock.wallMs() })).toMatchObject({ state: "Established" });
});

test("a list that cannot be read raises no alarm", async () => {
  expect(await watching({}).marked()).toMatchObject({ state: "Established" });
});

test("the list is read only with an established session, and less often if it is long", async () => {
  const tcp = Array.from({ length: 10 * bgpLimits.connectionsReadPerSecond }, () => "");
  const { clock, reads, marked } = watching({ tcp });
  await marked({ isEstablished: false });
  expect(reads).toHaveLength(0);
  for (const [pauseMs, count] of [
    [0, 1],
    [9999, 1],
    [1, 2],
  ] as const) {
    await clock.advance(pauseMs);
    await marked();
    expect(reads).toHaveLength(count);
  }
});
