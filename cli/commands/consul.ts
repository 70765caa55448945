/** `heddle consul import | switch | finish`. The server of this host does the work, also if the command is interrupted. */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { formatDuration, formatNumber, someOf } from "../../base/text/index.ts";
import type { ConsulMoveOutcome as Outcome } from "../../features/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

const timeoutMs = 3600_000;
const namedMax = 8;
const lineOf = ({ name, text }: Outcome["losses"][number]) => `${name}: ${text}`;

interface MoveOptions extends RemoteOptions, ConfirmFlags {
  readonly accept?: readonly string[];
}

export async function importFromConsul(options: MoveOptions): Promise<void> {
  const outcome = await run(options, "import");
  report(
    options,
    outcome,
    `Consul is still the authority, and the agents keep copying their registrations. Next, ${outcome.obstacles.length > 0 ? "remove the obstacles, and " : ""}run \`heddle consul switch --dry-run\`.`,
  );
}

export async function switchSides(options: MoveOptions & { readonly back?: boolean }): Promise<void> {
  const outcome = await run(options, "switch", { back: options.back });
  const { stage, heldMs } = outcome;
  const waited = heldMs === undefined ? "" : ` Requests waited for at most ${formatDuration(heldMs)}.`;
  const next =
    "Next, run `heddle consul finish`. Until then, `heddle consul switch --back` returns to Consul.";
  const result =
    stage === "beside" ? `Consul is the authority.${waited}` : `Heddle is the authority.${waited}\n${next}`;
  report(options, outcome, stage === "finished" ? "The move is finished." : result);
}

export async function finish(options: MoveOptions): Promise<void> {
  const plan = await run(options, "finish", { dryRun: true });
  const changes = [...plan.notes, ...plan.losses.map(lineOf)];
  const needsYes = plan.notes.length > 0;
  const text = listing(
    `The finish has no way back${changes.length > 0 ? ", and makes these changes:" : "."}`,
    changes,
  );
  if (!(await confirm(options, { action: "finish the move", text, facts: plan, needsYes }))) return;
  const outcome = await run(options, "finish");
  print(options, outcome, () => "The move is finished, and Heddle listens on Consul's ports.");
}

async function run(options: MoveOptions, name: string, further: object = {}): Promise<Outcome> {
  const body = { dryRun: options.dryRun, accept: options.accept, ...further };
  // The socket needs no token, and that of Consul's variables may not be imported yet.
  if (options.http === undefined)
    for (const variable of ["CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE"]) delete process.env[variable];
  const path = `/v1/heddle/consul/${name}`;
  try {
    return await connectServer({ ...options, timeoutMs }).json<Outcome>("POST", path, body);
  } catch (cause) {
    if (!isFabricError(cause, "API_UNREACHABLE") || cause.details["errno"] !== "ECONNRESET") throw cause;
    throw new FabricError("API_UNREACHABLE", "the server has ended before its answer", {
      fix: "`heddle status` shows whether Consul or Heddle is the authority; repeat the command when the server runs",
      cause,
    });
  }
}

function report(options: MoveOptions, outcome: Outcome, conclusion: string): void {
  const { differences, obstacles, losses, notes, heldMs } = outcome;
  const actions = ["create", "change", "delete"] as const;
  const rows = differences.map(({ kind, counts, same }) => [
    kind,
    ...[...actions.map((action) => counts[action]), same].map(formatNumber),
  ]);
  const names = differences.flatMap((difference) =>
    actions.flatMap((action) => {
      const total = difference.counts[action];
      return total > 0 ? `${action} ${difference.kind}: ${someOf(difference[action], namedMax, total)}` : [];
    }),
  );
  const listed = (title: string, lines: readonly string[]) =>
    lines.length > 0 && [title, ...lines.map((line) => `- ${line}`)].join("\n");
  const estimate = heldMs === undefined ? "" : `Requests would wait for about ${formatDuration(heldMs)}. `;
  print(options, outcome, () =>
    [
      rows.length > 0 && table(["KIND", "CREATE", "CHANGE", "DELETE", "SAME"], rows),
      options.dryRun && names.join("\n"),
      notes.join("\n"),
      listed("The switch needs --accept with the name of each of these losses:", losses.map(lineOf)),
      listed("This prevents the switch:", obstacles),
      options.dryRun && rows.length > 0
        ? `${estimate}This was a dry run, which changed nothing.`
        : conclusion,
    ]
      .filter(Boolean)
      .join("\n\n"),
  );
  if (options.dryRun && obstacles.length > 0) process.exitCode = 1;
}
