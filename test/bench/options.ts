/** Reads the options that a benchmark has of its own. */

/** Option → its text. */
export type OwnOptions = Readonly<Record<string, string | undefined>>;

/** Returns the names in an option's list, in the order of `known`. Without the option, all are chosen. */
export function chosenNames<Name extends string>(
  options: OwnOptions,
  option: string,
  known: readonly Name[],
): Name[] {
  const names = options[option]?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name as Name));
  if (unknown !== undefined) throw new Error(`--${option}: no "${unknown}"; choose from ${known.join(", ")}`);
  return known.filter((name) => names.includes(name));
}

export function chosenRounds(options: OwnOptions, roundsDefault: number): number {
  const rounds = Number(options["rounds"] ?? roundsDefault);
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds: expected a positive whole number");
  return rounds;
}
