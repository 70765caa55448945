/** Compares the observations of both deployments after one step. Pure, but for the manual's tables. */
import type { ComponentStatus } from "../../api/index.ts";
import type { ComposeCase } from "./compose-case.ts";
import { commonDifferences, listedDifferences, mappedHostname, namesCure } from "./listed-differences.ts";
import type { Observations } from "./observations.ts";

export interface Observed {
  readonly seen: Observations;
  /** The names that reached the name server outside. */
  readonly sentOutside: ReadonlySet<string>;
  /** By a label such as `web-1@back`: true if the address is that of the previous step. */
  readonly kept: ReadonlyMap<string, boolean>;
}

export function judge(
  given: ComposeCase,
  plain: Observed,
  heddle: Observed,
  status: readonly ComponentStatus[],
) {
  const sentences = [...new Set([...plain.seen.keys(), ...heddle.seen.keys()])].toSorted();
  const answer = ({ seen }: Observed, sentence: string) => seen.get(sentence) ?? "absent";
  const listed = listedDifferences();
  const isNamed = (id: string, container: string) => {
    const { cure = id, kind } = listed.get(id) ?? {};
    // The row `docker` has its further problems in its details.
    const problems = status.map((row) => [row.problems, row.details?.["problems"]]);
    return kind === "none" || namesCure(kind === "problem" ? problems : status, container, cure);
  };
  const unmapped = (text: string) => (isNamed(mappedHostname, "") ? text.replaceAll("::ffff:", "") : text);
  const differences = [
    ...sentences
      .filter((each) => answer(plain, each) !== answer(heddle, each))
      .filter((each) => answer(plain, each) !== unmapped(answer(heddle, each)))
      // In an internal network, Heddle denies some names for which Docker has only a failure.
      .filter((each) => answer(plain, each) !== "failure" || answer(heddle, each) !== "nothing")
      // A call that fails is a difference already.
      .filter((each) => !/ appears to /.test(each) || (plain.seen.has(each) && heddle.seen.has(each)))
      .map((each) => `${each}: ${answer(plain, each)} on Docker, but ${answer(heddle, each)} on Heddle`),
    ...[...heddle.sentOutside]
      .filter((name) => !plain.sentOutside.has(name))
      .map((name) => `only Heddle sends ${name} outside`),
    // Docker's containers swap addresses if they start in another order, and Heddle need not imitate that.
    ...[...plain.kept]
      .filter(([label, isKept]) => isKept && heddle.kept.get(label) === false)
      .map(([label]) => `${label} keeps its address only on Docker`),
  ];
  const covers = ({ observations }: { observations: string }, text: string) =>
    new RegExp(observations).test(text);
  const occurred = [...given.differences, ...commonDifferences].filter((each) =>
    differences.some((text) => covers(each, text)),
  );
  const complaints = [
    ...differences.filter((text) => !occurred.some((each) => covers(each, text))),
    ...occurred.flatMap(({ id, container }) => {
      if (!listed.has(id)) return `the manual does not list the difference ${id}`;
      return isNamed(id, container) ? [] : `no status names ${container} with the cure of ${id}`;
    }),
    ...(given.differences.some(({ id }) => listed.get(id)?.kind === "problem") ? [] : status)
      // A step may cause another problem on purpose, such as the stop of a container whose network is shared.
      .filter(
        ({ name, state }) =>
          name.startsWith(given.isCured ? "docker" : "docker differences") && state !== "ok",
      )
      .map(({ summary }) => `the status has a problem: ${summary}`),
    ...[...plain.seen].flatMap(([sentence, text]) =>
      / gets from /.test(sentence) && !text.includes(" port ") ? `${sentence}: ${text} on plain Docker` : [],
    ),
    // Two proxies that have not started yet would be equal.
    ...(plain.seen.has("Traefik") ? ["Traefik does not answer on plain Docker"] : []),
  ];
  return { observationCount: sentences.length + plain.kept.size, complaints, occurred };
}
