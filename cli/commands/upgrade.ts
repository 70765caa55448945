/**
 * `heddle upgrade finish`: shows the changes, asks, saves a backup, and lets the server raise the fabric's level.
 *
 * Always holds: the level is raised only after a checked backup of the store before it is on its disk. A repeated command
 * never replaces that backup by one which the previous release cannot read.
 */
import { join } from "node:path";
import type { ApiClient, ServerList } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { makeDirectory, printableLines } from "../../base/files/index.ts";
import { someOf } from "../../base/text/index.ts";
import { version } from "../../daemon/index.ts";
import type { Upgrade } from "../../features/index.ts";
import { levelKey } from "../../store/index.ts";
import { type BackupOutput, backupOutput } from "../backup-output.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

interface FinishOptions extends RemoteOptions, ConfirmFlags {
  readonly backup?: string;
}

const path = "/v1/heddle/upgrade";
const exampleFile = "before-upgrade-$(date +%s).backup";
/** Time for the migrations of a large store. */
const finishTimeoutMs = 600_000;

export async function finish(options: FinishOptions): Promise<void> {
  const client = connectServer(options);
  const given = options.backup === undefined ? undefined : keptOutput(options.backup);
  const stream = given?.isStandardOutput && !options.dryRun ? process.stderr : process.stdout;
  const plan = await readPlan(client);
  const needsBackup = plan.state === "unfinished";
  if (given && !needsBackup)
    process.stderr.write(
      `Nothing is written to ${given.name}, because an earlier finish has saved the backup.\n`,
    );
  if (plan.state === "finished")
    return print(options, plan, () => `the upgrade to ${plan.release} is already finished`, stream);
  // A shell empties the target of its redirection when the command is repeated, so a stream does not replace the server's file.
  const own = given?.file === undefined ? defaultBackup(plan) : undefined;
  const places = needsBackup ? [given?.name, own].filter((place) => place !== undefined) : [];
  const [backup] = places;
  const steps = describe(plan, places);
  const preview = { action: "finish the upgrade", text: steps, facts: plan, needsYes: true };
  if (options.dryRun) await confirm(options, preview);
  if (plan.obstacle !== undefined) throw new FabricError("DAEMON_UPGRADE_REFUSED", plan.obstacle);
  if (options.dryRun) return;
  if (needsBackup && backup === undefined)
    throw usage(
      "the files of this pod do not outlast it",
      `run \`umask 077\`, and add \`--backup - > ${exampleFile}\` to save the backup on your machine`,
    );
  if (options.yes && !options.json) process.stderr.write(`${printableLines(steps)}\n`);
  await confirm(options, preview);
  if (needsBackup && given) await save(client, given);
  if (needsBackup && own) await save(client, inDirectory(plan, own));
  const done = await connectServer({ ...options, timeoutMs: finishTimeoutMs }).json<Upgrade>(
    "POST",
    `${path}/finish`,
  );
  const result = { ...done, changes: plan.changes, ...(backup !== undefined && { backup }) };
  const kept =
    backup === undefined
      ? ""
      : `\nThe backup in ${places.join(" and ")} has the fabric's secrets; keep it in a safe place.`;
  print(options, result, () => `finished the upgrade to ${done.release}${kept}`, stream);
}

/** @throws DAEMON_UPGRADE_REFUSED if the server's release has no finish */
async function readPlan(client: ApiClient): Promise<Upgrade> {
  const found = await client.find("GET", path);
  if (found) return JSON.parse(found.body.toString());
  const { servers } = await client.json<ServerList>("GET", "/v1/heddle/servers");
  const old = servers
    .filter((each) => each.version !== version)
    .map((each) => `${each.name} at ${each.address} (${each.version})`);
  throw new FabricError(
    "DAEMON_UPGRADE_REFUSED",
    `finish the upgrade: these servers are not upgraded: ${someOf(old)}`,
    {
      fix: `install ${version} there, and restart Heddle`,
    },
  );
}

function describe(
  { state, release, previous, oldHosts, changes }: Upgrade,
  places: readonly string[],
): string {
  const down = oldHosts
    .filter(({ role, isRunning }) => role === "node" && !isRunning)
    .map(({ name }) => name);
  const first = [
    `Save a complete backup to ${places.join(" and to ") || "the place that --backup names"}.`,
    `Shut out release ${previous}. Afterwards, the only way back to it is that backup.`,
    ...(down.length > 0
      ? [`Refuse these nodes, which are down, until you upgrade them: ${someOf(down)}.`]
      : []),
  ];
  const [title, steps] =
    state === "unfinished"
      ? [`The finish of the upgrade to ${release} takes these steps:`, [...first, ...changes]]
      : [
          "An earlier finish has saved its backup, and has not ended. These steps remain:",
          [...changes, "Record the end."],
        ];
  return [title, ...steps.map((step, index) => `  ${index + 1}. ${step.replaceAll("\n", "\n     ")}`)].join(
    "\n",
  );
}

/** The name has the time, so that no earlier backup is replaced. */
function defaultBackup({ backupDirectory, release }: Upgrade): string | undefined {
  const time = new Date(systemClock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
  return backupDirectory && join(backupDirectory, `before-${release}-${time}.backup`);
}

/** A server with an external store may have no data directory yet. */
function inDirectory({ backupDirectory }: Upgrade, file: string): BackupOutput {
  if (backupDirectory) makeDirectory(backupDirectory, 0o700);
  return backupOutput(file);
}

function keptOutput(file: string): BackupOutput {
  const output = backupOutput(file);
  if (output.discards) throw usage(`${output.name} would discard the backup`, "name a file");
  return output;
}

async function save(client: ApiClient, output: BackupOutput): Promise<void> {
  await output.save(
    (take) => client.download("/v1/heddle/backup", take),
    async ({ records }) => {
      if (records.some(({ key }) => key === levelKey))
        throw new FabricError(
          "DAEMON_UPGRADE_REFUSED",
          "finish the upgrade: another command has just begun that",
          {
            fix: "keep its backup, and run this command again",
          },
        );
    },
  );
}

function usage(why: string, fix: string): FabricError {
  return new FabricError("CLI_USAGE", `finish the upgrade: ${why}`, { fix });
}
