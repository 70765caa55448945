/** Asks the agents of the site how far they have followed the move. */
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson, shellWord, someOf } from "../../../base/text/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import { consulMoveLimits } from "../limits.ts";
import { type HostReport, hostReportShape, type Question, questionKind } from "../messages.ts";
import { refusal } from "../refusals.ts";

type Reply = { readonly json: string } | { readonly reason: string };

export interface SiteHostsOptions {
  readonly clock: Clock;
  readonly registry: Pick<RegistryReads, "nodes" | "isLive">;
  readonly ask: (
    nodes: readonly string[],
    json: string,
    waitMs?: number,
  ) => Promise<ReadonlyMap<string, Reply>>;
}

export interface Survey {
  /** The nodes that take part in the move. */
  readonly reports: ReadonlyMap<string, HostReport>;
  /** The other nodes, with the reason why they did not report. */
  readonly silent: ReadonlyMap<string, string>;
}

const askAgainMs = 20;
const otherRelease = "it runs another release";

export class SiteHosts {
  readonly #options: SiteHostsOptions;

  constructor(options: SiteHostsOptions) {
    this.#options = options;
  }

  /** Each agent first catches up with its order. @throws MOVE_REFUSED */
  async survey(): Promise<Survey> {
    const { registry } = this.#options;
    // An ephemeral node that is down does not return.
    const nodes = registry
      .nodes()
      .filter(({ name, fabric }) => fabric && (registry.isLive(name) || !fabric.isEphemeral));
    const { live = [], down = [] } = Object.groupBy(
      nodes.map(({ name }) => name),
      (name) => (registry.isLive(name) ? "live" : "down"),
    );
    const { reports, silent } = await this.ask(live, { wants: "survey" });
    const outdated = [...silent].flatMap(([node, reason]) => (reason === otherRelease ? node : []));
    if (outdated.length > 0)
      throw refusal(
        `move from Consul: another release runs on ${someOf(outdated)}`,
        "upgrade all hosts, and repeat the command; the site stays on its side meanwhile",
      );
    const why = (node: string) =>
      `its agent is down; start it, or run \`heddle node forget ${shellWord(node)}\` if the host is gone for good`;
    return { reports, silent: new Map([...silent, ...down.map((node) => [node, why(node)] as const)]) };
  }

  /** Resolves when these nodes have carried out the order of the round. @throws MOVE_ABORTED */
  async confirm(nodes: readonly string[], round: number, waitMs: number): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + waitMs;
    const pending = new Map(nodes.map((node) => [node, "it does not answer in time"]));
    const askAll = async () => {
      while (pending.size > 0 && clock.monotonicMs() < untilMs) {
        const { reports, silent } = await this.ask([...pending.keys()], {});
        for (const [node, reason] of silent) pending.set(node, reason);
        for (const [node, report] of reports) {
          const why = report.round === round ? report.pending : "it has not read its order";
          if (why === undefined) pending.delete(node);
          else pending.set(node, why);
        }
        if (pending.size > 0) await clock.sleep(askAgainMs);
      }
    };
    await waitAtMost(clock, waitMs, askAll());
    const [first] = pending;
    if (!first) return;
    const others = pending.size > 1 ? `; neither has ${someOf([...pending.keys()].slice(1))}` : "";
    throw new FabricError("MOVE_ABORTED", `node ${first[0]} has not confirmed (${first[1]})${others}`);
  }

  async ask(nodes: readonly string[], question: Question): Promise<Survey> {
    const reports = new Map<string, HostReport>();
    const silent = new Map<string, string>();
    for (const [node, reply] of await this.#options.ask(
      nodes,
      JSON.stringify({ kind: questionKind, isSurvey: false, ...question }),
      question.wants && consulMoveLimits.reportWaitMs,
    )) {
      const { data } = hostReportShape.safeParse("json" in reply && parseJson(reply.json));
      if (data) reports.set(node, data);
      else if ("json" in reply) silent.set(node, otherRelease);
      // An agent without the option knows the question as little as an earlier release does.
      else if (reply.reason.includes("earlier release")) silent.set(node, withoutOption);
      else silent.set(node, reply.reason);
    }
    return { reports, silent };
  }
}

export const withoutOption = "its agent runs without --beside-consul; set it up again with that option";
