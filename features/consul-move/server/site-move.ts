/** A server's work in a move: it runs the commands, ends a switch whose server is lost, and watches the Consul of its host. */
import { type ApiHandler, type ApiRequest, type ComponentStatus, problemRows } from "../../../api/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import type { FabricError } from "../../../base/errors/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import { LocalConsul } from "../host/local-consul.ts";
import { MoveFiles } from "../host/move-files.ts";
import { consulMoveLimits } from "../limits.ts";
import type { Order, Outcome } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { withCommandLock } from "./command-lock.ts";
import { markOf, readAllKeys } from "./consul-keys.ts";
import { HiddenDelays } from "./hidden-delays.ts";
import type { Sides } from "./importer.ts";
import { LeftConsul } from "./left-consul.ts";
import { MoveCommand } from "./move-command.ts";
import { endOf, isUnderWay, orderOf, parseMove, readMove, writeMove } from "./move-record.ts";
import { SiteHosts, type SiteHostsOptions } from "./site-hosts.ts";
import { fenced } from "./write-fence.ts";

const { watchEveryMs, consulTimeoutMs } = consulMoveLimits;
const heldWatchEveryMs = 250;

export interface SiteMoveOptions
  extends Pick<Sides, "store" | "registry" | "clock" | "acl" | "valueBytesMax"> {
  readonly log: Log;
  readonly dataDir: string;
  readonly ask: SiteHostsOptions["ask"];
  /** Returns the record as this server last saw it. */
  readonly known: () => string | undefined;
}

export class SiteMove {
  readonly #options: SiteMoveOptions;
  readonly #left: LeftConsul;
  readonly #delays: HiddenDelays;
  /** Apart from the other runner, because a silent Consul must not delay the end of a hold. */
  readonly #holdWatch: Runner;
  readonly #consulWatch: Runner;

  constructor(options: SiteMoveOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#left = new LeftConsul(clock);
    this.#delays = new HiddenDelays(clock);
    this.#holdWatch = new Runner({
      action: "end the hold of a lost server",
      clock,
      retryMs: heldWatchEveryMs,
      pass: () => this.#endLostHold(),
    });
    // The operator stops Consul at some time, so a failure is no problem.
    const pass = () => this.#watchConsul().catch((error: unknown) => log.debug({ error }, "watch Consul"));
    this.#consulWatch = new Runner({ action: "watch Consul", clock, intervalMs: watchEveryMs, pass });
  }

  /** Call it after each change of the record. */
  recordChanged(): void {
    this.#holdWatch.request();
    this.#consulWatch.start(0);
  }

  async close(): Promise<void> {
    this.#consulWatch.stop();
    await this.#holdWatch.close();
  }

  async order(node: string): Promise<Order> {
    return orderOf((await readMove(this.#options.store)).record, node);
  }

  /** The command goes on if its client leaves. */
  run(work: (command: MoveCommand) => Promise<Outcome>, needsConsul = true): Promise<Outcome> {
    const shared = {
      ...this.#options,
      hosts: new SiteHosts(this.#options),
      delays: this.#delays,
      left: this.#left,
    };
    const locked = (consul: ConsulApi) =>
      withCommandLock(shared.store, shared.clock, async (store) => {
        const command = await MoveCommand.begin({ ...shared, consul, store });
        return work(command).finally(() => command.end().catch(() => undefined));
      });
    return this.#withConsul(locked, needsConsul);
  }

  write(known: string, handle: ApiHandler, request: ApiRequest) {
    return fenced(this.#options.store, known, handle, request);
  }

  status(): readonly ComponentStatus[] {
    const { stage, left } = parseMove(this.#options.known());
    return problemRows("outdated consul", stage === "switched" ? this.#left.problems(left) : []);
  }

  async #withConsul<T>(work: (consul: ConsulApi) => Promise<T>, isNeeded = true): Promise<T> {
    const access = new MoveFiles(this.#options.dataDir).access();
    if (!access && isNeeded && parseMove(this.#options.known()).stage !== "finished") throw withoutConsul();
    if (!access) return work({ name: "Consul", request: () => Promise.reject(withoutConsul()) });
    const consul = new LocalConsul(access, consulTimeoutMs);
    return work(consul).finally(() => consul.close());
  }

  async #endLostHold(): Promise<void> {
    const { store, known, log } = this.#options;
    if (!isUnderWay(parseMove(known()))) return;
    this.#holdWatch.requestIn(heldWatchEveryMs);
    const stored = await readMove(store);
    if (stored.isBusy || !isUnderWay(stored.record)) return;
    if (await writeMove(store, stored, endOf(stored.record)))
      log.warn({}, "ended a switch between Consul and Heddle, because its server is lost");
  }

  async #watchConsul(): Promise<void> {
    const { store, registry, known } = this.#options;
    const { stage, sessionIndex = 0 } = parseMove(known());
    if (stage === "finished") return this.#consulWatch.stop();
    await this.#withConsul(async (consul) => {
      if (stage === "beside") return this.#delays.observe(consul);
      if (stage === "switching") return;
      await this.#left.findStrangers(consul, (name) => registry.node(name)?.fabric !== undefined);
      await this.#left.renewSessions(consul, sessionIndex);
      const stored = await readMove(store);
      const { record, isBusy } = stored;
      if (isBusy || record.stage !== "switched") return;
      if (record.left) await this.#left.examine(consul, record.left);
      else await writeMove(store, stored, { left: markOf(await readAllKeys(consul)) });
    });
  }
}

function withoutConsul(): FabricError {
  return refusal(
    "move from Consul: this server runs without --beside-consul",
    "run the command on a server that was set up with that option",
  );
}
