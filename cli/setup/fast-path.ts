/**
 * Decides whether `heddle init` and `heddle join` turn the fast path on, and what their plan says about it.
 *
 * Always holds: only an option changes a machine that has its block of settings. The choice for a new machine is written with
 * that block, so a command that was killed keeps it.
 */
import { loadFastPathObstacles } from "../../features/index.ts";
import { switchOf } from "../config/parse-config.ts";
import { environmentPath, type Machine } from "./plan.ts";
import { refused, type SettingValues, type SetupCommand } from "./settings.ts";

export interface FastPathChoice {
  readonly settings: SettingValues;
  readonly notes: readonly string[];
}

const consequences = [
  "The fast path, a cache in the kernel, about halves the CPU time of the containers' established connections; `--no-fast-path` declines it.",
  "  It sets the sysctl net.netfilter.nf_conntrack_tcp_be_liberal for the whole host.",
  "  The firewall's counters and logs miss cached packets, and its changes reach open flows up to a second late.",
  "  It steps aside for firewall rules and links that it does not know.",
];

const obstacleOfHost = async () => (await loadFastPathObstacles()).fastPathObstacle();

/** @param asked undefined without `--fast-path` and `--no-fast-path`. @throws CLI_SETUP_REFUSED */
export async function chooseFastPath(
  command: SetupCommand,
  machine: Pick<Machine, "settings" | "hasJournal" | "fastPathVariable">,
  asked: boolean | undefined,
  findObstacle: () => Promise<string | undefined> = obstacleOfHost,
): Promise<FastPathChoice> {
  const { settings, hasJournal, fastPathVariable } = machine;
  const isNegated = switchOf(settings.value("no-fast-path") ?? "") === true;
  const current = fastPathVariable ?? (isNegated ? false : switchOf(settings.value("fast-path") ?? ""));
  const isChange = asked !== undefined && asked !== current;
  if (isChange && fastPathVariable !== undefined)
    throw refused(command, `${environmentPath} sets HEDDLE_FAST_PATH to another value; remove that line`);
  if (isChange && isNegated)
    throw refused(command, `${settings.place("no-fast-path")} sets no-fast-path; remove that line`);
  const chosen = asked ?? current;
  const values = isChange ? { "fast-path": `${asked}` } : {};
  const staysOff = chosen === false || (chosen === undefined && settings.owner !== undefined);
  if (staysOff || (hasJournal && !isChange)) return { settings: values, notes: [] };

  const cause = await findObstacle();
  if (!cause) return { settings: chosen ? values : { "fast-path": "true" }, notes: consequences };
  if (!chosen) return { settings: {}, notes: [`The fast path stays off, because ${cause}.`] };
  return { settings: values, notes: [...consequences, `  It stays idle while ${cause}.`] };
}
