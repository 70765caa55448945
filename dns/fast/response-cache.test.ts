/** Which responses are cached and for how long, and that followers and threads have the same ones. */
import { describe, expect, test } from "vitest";
import { type Ipv4, parseIp } from "../../base/addr/index.ts";
import type { CatalogChange } from "../catalog/catalog-reader.ts";
import { negative, type Resolution } from "../naming/resolution.ts";
import { ClientView } from "../serve/cookie.ts";
import { encodeMessage } from "../wire/encode.ts";
import { type DnsRecord, emptyMessage, type Message } from "../wire/message.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { AnswerTable } from "./answer-table.ts";
import { CachedReplies } from "./cached-replies.ts";
import { ResponseCache } from "./response-cache.ts";
import { applyStep } from "./table-step.ts";

const bounds = { entriesMax: 4, bytesMax: 1 << 16, udpBytesMax: 1232 };
const query = (name: string, type: number = typeNumbers.A): Message => ({
  ...emptyMessage,
  questions: [{ name: `${name}.service.consul`, type, class: 1 }],
});

function reply(name: string, ip: string): { message: Message; resolution: Resolution } {
  const record: DnsRecord = {
    name: `${name}.service.consul`,
    class: 1,
    ttlSeconds: 0,
    data: { kind: "A", address: parseIp(ip) as Ipv4 },
  };
  return {
    message: { ...query(name), response: true, answers: [record] },
    resolution: {
      rcode: rcodes.NOERROR,
      answers: [record],
      authorities: [],
      additionals: [],
      dependsOn: [`service/${name}`],
      anyOrder: true,
    },
  };
}

function offer(cache: ResponseCache, name: string, ip: string, mark = cache.mark()): void {
  const { message, resolution } = reply(name, ip);
  cache.offer(message, resolution, mark);
}

const ask = (cache: ResponseCache, name: string) => cache.reply(encodeMessage(query(name)), new ClientView());
const random = () => 0.5;

/** Reads from a follower; without rotation, since each name has one answer. */
function said(replies: CachedReplies, name: string): Uint8Array | undefined {
  const bytes = encodeMessage(query(name));
  const out = new Uint8Array(1232);
  out.set(bytes);
  const client = new ClientView();
  if (!replies.find(out, 0, bytes.length, out.length, client)) return undefined;
  return out.subarray(0, replies.write(out, 0, 0, client));
}

describe("cached responses", () => {
  const changes: readonly CatalogChange[] = [{ kind: "service", name: "WEB" }, { kind: "all" }];
  test.each(changes)("are dropped after the change %j", (change) => {
    const cache = new ResponseCache(bounds, random);
    offer(cache, "web", "10.0.0.1");
    expect(ask(cache, "web")).toBeDefined();
    cache.change({ kind: "service", name: "other" });
    expect(ask(cache, "web")).toBeDefined();
    cache.change(change);
    expect(ask(cache, "web")).toBeUndefined();
  });

  test("are not created from a lookup during which the catalog changed", () => {
    const cache = new ResponseCache(bounds, random);
    const mark = cache.mark();
    cache.change({ kind: "service", name: "web" });
    offer(cache, "web", "10.0.0.1", mark);
    expect(cache.size).toBe(0);
  });

  test("are not created for missing names, for answers without dependencies, or for rare types", () => {
    const cache = new ResponseCache(bounds, random);
    const { message, resolution } = reply("web", "10.0.0.1");
    const soa = message.answers[0] as DnsRecord;
    cache.offer({ ...message, answers: [] }, negative(rcodes.NXDOMAIN, soa, ["service/web"]), cache.mark());
    cache.offer(message, { ...resolution, dependsOn: [] }, cache.mark());
    cache.offer({ ...message, questions: query("web", typeNumbers.MX).questions }, resolution, cache.mark());
    expect(cache.size).toBe(0);
  });

  test("are evicted one by one when the table is full, and followers stay identical", () => {
    const cache = new ResponseCache(bounds, () => 0);
    const follower = new AnswerTable(bounds, cache.uses);
    const replies = new CachedReplies(follower);
    offer(cache, "s0", "10.0.0.1");
    const stop = cache.follow((step) => applyStep(follower, replies, step));
    for (let i = 1; i < 40; i++) {
      offer(cache, `s${i}`, `10.0.0.${i}`);
      if (i % 3 === 0) cache.change({ kind: "service", name: `s${i - 1}` });
      if (i > 3) expect(cache.size).toBeGreaterThanOrEqual(3);
      expect(cache.size).toBeLessThanOrEqual(4);
      expect(follower.size).toBe(cache.size);
      for (const [n, name] of Array.from({ length: i + 1 }, (_, k) => [k, `s${k}`] as const))
        expect(said(replies, name), `${n} after ${i}`).toEqual(ask(cache, name));
    }
    stop();
    cache.change({ kind: "all" });
    expect(follower.size).toBeGreaterThan(0);
    const late = new AnswerTable(bounds, cache.uses);
    offer(cache, "late", "10.0.0.1");
    cache.follow((step) => applyStep(late, new CachedReplies(late), step));
    expect(late.size).toBe(1);
  });

  test("stay when a follower uses them, while others are evicted", () => {
    const cache = new ResponseCache(bounds, () => 0);
    const follower = new AnswerTable(bounds, cache.uses);
    const replies = new CachedReplies(follower);
    cache.follow((step) => applyStep(follower, replies, step));
    offer(cache, "hot", "10.0.0.1");
    for (let i = 0; i < 40; i++) {
      expect(said(replies, "hot")).toBeDefined();
      offer(cache, `s${i}`, "10.0.0.2");
    }
    expect(cache.size).toBe(4);
  });

  test("are created for one answer in eight once the table is full", () => {
    let turn = 0;
    const cache = new ResponseCache(bounds, () => (turn++ % 64) / 64);
    for (let i = 0; i < 4; i++) offer(cache, `s${i}`, "10.0.0.1");
    turn = 0;
    let kept = 0;
    for (let i = 0; i < 64; i++) {
      offer(cache, `t${i}`, "10.0.0.1");
      if (cache.has(query(`t${i}`))) kept++;
    }
    expect(kept).toBeGreaterThan(4);
    expect(kept).toBeLessThan(12);
  });
});
