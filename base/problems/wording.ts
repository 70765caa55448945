/** The types of facts, the combinators and the phrases that declarations share. */
import type { Fault } from "../errors/index.ts";
import { formatAge, someOf } from "../text/index.ts";
import type { Advice, Words } from "./declaration.ts";

export type Named<Key extends string> = Readonly<Record<Key, string>>;
export type Maybe<Key extends string> = { readonly [Each in Key]?: string | undefined };
export type Listed<Key extends string> = Readonly<Record<Key, readonly string[]>>;
export type Counted<Key extends string> = Readonly<Record<Key, number>>;
export type Flags<Key extends string> = { readonly [Each in Key]?: boolean | undefined };
export type EtcdPorts = { readonly ports: Counted<"client" | "peer"> };

type Wordings = Readonly<Record<string, Words>>;

type FactsByKind<All extends Wordings> = {
  [Kind in keyof All]: { readonly kind: Kind } & (All[Kind] extends () => Advice
    ? unknown
    : Parameters<All[Kind]>[0]);
}[keyof All];

/** Returns the words of a code with several wordings. The fact `kind` chooses one. */
export function byKind<All extends Wordings>(all: All): NoInfer<(facts: FactsByKind<All>) => Advice> {
  return (facts) => (all[facts.kind] as (facts: unknown) => Advice)(facts);
}

/** Returns the words of a problem whose facts include an error. `fallback` is the fix if the error has none. */
export function ofFault<Facts = unknown>(
  prefix: string | ((facts: Facts) => string) = "",
  fallback = "see the log",
) {
  return (facts: NoInfer<Facts> & Fault): Advice => ({
    summary: (typeof prefix === "string" ? prefix : prefix(facts)) + facts.summary,
    fix: facts.fix ?? fallback,
  });
}

export const askOperator = "ask the operator, for whom `heddle status --fabric` shows the cause";

/** These problems of a machine make it lose packets of any kind. */
export const losesPackets = ["conntrack-full", "host-ipsec", "address-taken"] as const;

export const bothPorts = ({ client, peer }: EtcdPorts["ports"]) => `${client} and ${peer}`;

export const ending = (leftMs: number) => (leftMs > 0 ? `expires in ${formatAge(leftMs)}` : "has expired");

/** Returns `node a`, or `nodes a, b, c and 12 more`. */
export function nodesNamed(names: readonly string[], role = "node"): string {
  return `${role}${names.length === 1 ? "" : "s"} ${someOf(names)}`;
}
