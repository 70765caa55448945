/**
 * Decides whether `heddle init` and `heddle join` turn the fast path on, and what their plan says about it.
 *
 * Always holds: only an option changes a machine that has its block of settings. The choice for a new machine is written with
 * that block, so a command that was killed keeps it.
 */
import { type FastPathObstacle, loadFastPathObstacles } from "../../features/index.ts";
import { switchOf } from "../config/parse-config.ts";
import { environmentPath, type Machine } from "./plan.ts";
import { refused, type SettingValues, type SetupCommand } from "./settings.ts";

export interface FastPathChoice {
  readonly settings: SettingValues;
  readonly notes: readonly string[];
}

const consequences = [
  "The fast path, a cache in the kernel, about halves the CPU time of the containers' established connections; `--no-fast-path` declines it.",
  "  It sets three sysctls in net.netfilter for the whole host: nf_conntrack_tcp_be_liberal, nf_conntrack_tcp_ignore_invalid_rst and nf_conntrack_tcp_timeout_unacknowledged.",
  "  The firewall's counters and rate limits miss cached packets, and its changes reach open flows up to a second late.",
];

const obstacleOfHost = async () => (await loadFastPathObstacles()).fastPathObstacle();

/** @param asked undefined without `--fast-path` and `--no-fast-path`. @throws CLI_SETUP_REFUSED */
export async function chooseFastPath(
  command: SetupCommand,
  machine: Pick<Machine, "settings" | "hasJournal" | "fastPathVariable">,
  asked: boolean | undefined,
  findObstacle: () => Promise<FastPathObstacle | undefined> = obstacleOfHost,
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

  const obstacle = await findObstacle();
  if (!obstacle) return { settings: chosen ? values : { "fast-path": "true" }, notes: consequences };
  const { kind, cause } = obstacle;
  if (!chosen) {
    const override = kind === "firewall" ? "; `--fast-path` turns it on all the same" : "";
    return { settings: {}, notes: [`The fast path stays off, because ${cause}${override}.`] };
  }
  const warning =
    kind === "firewall" ? `You have chosen it, although ${cause}` : `It stays idle while ${cause}`;
  return { settings: values, notes: [...consequences, `  ${warning}.`] };
}
