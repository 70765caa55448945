/** Small pieces of text that all views write alike: states, ages, links, tags and the output of programs. */
import type { ComponentChildren } from "preact";
import { ago, formatAge } from "../../base/text/index.ts";
import { href } from "../frame/route.ts";
import { nowMs } from "../live/clock.ts";

export type Tone = "good" | "warn" | "bad" | "idle";

const tones: Readonly<Record<Tone, readonly string[]>> = {
  good: ["ok", "passing", "passed", "alive", "connected", "allowed", "present", "answering"],
  warn: ["warning", "degraded", "starting", "stale", "expiring", "would refuse"],
  bad: [
    "critical",
    "failed",
    "silent",
    "leaderless",
    "down",
    "unreachable",
    "refused",
    "revoked",
    "missing",
    "full",
  ],
  idle: [],
};

export function toneOf(state: string): Tone {
  const word = state.toLowerCase();
  return (["good", "warn", "bad"] as const).find((tone) => tones[tone].includes(word)) ?? "idle";
}

/** Sorts the worst first. */
export function rankOf(state: string): number {
  return ["bad", "warn", "idle", "good"].indexOf(toneOf(state));
}

/** Each tone has its own shape, for readers who do not see its colour. */
export function State({
  is,
  tone = toneOf(is),
  children = is,
}: {
  is: string;
  tone?: Tone;
  children?: ComponentChildren;
}) {
  return <span class={`state ${tone}`}>{children}</span>;
}

/** `13 s ago`, `for 13 s` or `in 13 s`, with the exact time as its tooltip. */
export function Time({ atMs, as = "ago" }: { atMs: number | undefined; as?: "ago" | "for" | "in" }) {
  if (atMs === undefined) return <Nothing />;
  const ageMs = nowMs.value - atMs;
  const date = new Date(atMs);
  const isPast = as === "ago" || (as === "in" && ageMs > 0);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {isPast ? ago(ageMs) : `${as} ${formatAge(as === "in" ? -ageMs : ageMs)}`}
    </time>
  );
}

export function Nothing() {
  return <span class="muted">–</span>;
}

export function LinkTo({ view, name }: { view: string; name: string | undefined }) {
  if (!name) return <Nothing />;
  return (
    <a href={href(view, name)}>
      <bdi>{name}</bdi>
    </a>
  );
}

/** An address links to its explanation. */
export function Address({ ip, port }: { ip: string; port?: number | undefined }) {
  if (ip === "") return <Nothing />;
  const host = port && ip.includes(":") ? `[${ip}]` : ip;
  return (
    <a class="address" href={href("search", "", { q: ip })}>
      {port ? `${host}:${port}` : host}
    </a>
  );
}

export function Tags({ tags, max = 6 }: { tags: readonly string[]; max?: number }) {
  if (tags.length === 0) return <Nothing />;
  return (
    <span class="tags">
      {tags.slice(0, max).map((tag) => (
        <bdi key={tag} class="tag">
          {tag}
        </bdi>
      ))}
      {tags.length > max && <span class="muted">+{tags.length - max}</span>}
    </span>
  );
}

export function pairsOf(record: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(record).map(([name, value]) => `${name}=${value}`);
}

export function Output({ text }: { text: string | undefined }) {
  return text?.trim() ? <pre class="output">{text.trimEnd()}</pre> : null;
}

/** A fix, whose commands stand between backticks. Any other text may quote users, and is never shown as a command. */
export function Fix({ text }: { text: string }) {
  const parts = text.split(/`([^`]+)`/);
  return <>{parts.map((part, at) => (at % 2 === 1 ? <code key={part}>{part}</code> : part))}</>;
}
