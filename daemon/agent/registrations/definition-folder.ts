/**
 * Registers the services and checks that the definition files of a folder declare, and follows the folder. A change
 * applies when the folder has stayed the same for one interval, so that half-written files are not read. SIGHUP and
 * `/v1/agent/reload` read it at once.
 *
 * The agent's journal holds the file of each registration. It is written before the registrations change, so a file
 * that was deleted while the agent was stopped is noticed at the next start.
 */

import { stat } from "node:fs/promises";
import { type AgentBackend, type ComponentStatus, locatedError, statusRow } from "../../../api/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, faultOf, messageOf } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { KeyedQueue } from "../../../base/queue/index.ts";
import { count, formatDuration } from "../../../base/text/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ProcessLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import { readJson, writeJson } from "../node/agent-journal.ts";
import {
  type Origin,
  type Origins,
  type PlannedDefinition,
  planDefinitions,
  type Subject,
} from "./plan-definitions.ts";
import { type ReadFile, readFolder, signatureOf } from "./read-folder.ts";

/** Interval at which that directory is checked. A change applies when it has stayed the same for one interval. */
export const definitionPollMs = 1000;

const hungAfterMs = 30_000;
const originsKey = "definition-files";

export interface DefinitionFolderOptions {
  readonly limits?: ProcessLimits["registrations"];
  readonly folder: string;
  readonly consulNamespace?: string | undefined;
  readonly registrations: AgentBackend;
  /** The agent's journal. */
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
}

export class DefinitionFolder {
  /** The user who owned the folder when it was last read, and who can thus choose the programs of checks. */
  ownerUid: number | undefined;
  readonly #options: DefinitionFolderOptions;
  readonly #queue = new KeyedQueue();
  #origins: Origins;
  /** The origins in the journal. */
  #kept = "[]";
  #files: readonly ReadFile[] = [];
  /** Signature of the folder when it was read, and at the last poll. */
  #read = "";
  #seen = "";
  #problems: readonly unknown[] = [];
  #isBlocked = false;
  /** Registrations have changed since the last plan. */
  #isStale = false;
  #timer: Timer | undefined;
  #unsubscribe: (() => void) | undefined;

  /** Reads from the journal which registrations come from files. */
  static async load(options: DefinitionFolderOptions): Promise<DefinitionFolder> {
    const stored = await readJson<readonly (readonly [Subject, Origin])[]>(options.store, originsKey);
    const folder = new DefinitionFolder(options, new Map(stored));
    await folder.#readOwner();
    return folder;
  }

  private constructor(options: DefinitionFolderOptions, origins: Origins) {
    this.#options = options;
    this.#origins = origins;
    this.#kept = JSON.stringify([...origins]);
  }

  /** Reads the folder once, and then follows it. */
  async start(): Promise<void> {
    await this.#readAll();
    this.#follow();
  }

  /** Returns the file that a service or check comes from. */
  fileOf(subject: Subject): string | undefined {
    return this.#origins.get(subject)?.path;
  }

  get isEmpty(): boolean {
    return this.#origins.size === 0;
  }

  /** Reads the folder now. @throws FILES_READ_FAILED if a definition cannot be used; the others apply */
  async reload(): Promise<void> {
    await this.#readAll();
    const [first] = this.#problems;
    if (first === undefined) return;
    const more = this.#problems.length - 1;
    const rest = more > 0 ? `; ${count(more, "more problem is", "more problems are")} in the log` : "";
    throw new FabricError("FILES_READ_FAILED", `${messageOf(first)}${rest}`, { cause: first });
  }

  /** Returns an empty list if there are no definition files. */
  components(): readonly ComponentStatus[] {
    const [first] = this.#problems;
    if (first === undefined && this.#files.length === 0) return [];
    const services = [...this.#origins.keys()].filter((subject) => subject.startsWith("service ")).length;
    const checks = this.#origins.size - services;
    const counted = `${count(services, "service")} and ${count(checks, "check")} from ${this.#options.folder}`;
    const problems = this.#problems.map(messageOf);
    const flaws = this.#problems.slice(0, 1).map(
      (error): Problem => ({
        code: "registration-unusable",
        facts: { kind: "file", total: problems.length, ...faultOf(error) },
      }),
    );
    const warnings = warningsOf(this.#files);
    const ok = warnings.length === 0 ? "" : `${count(warnings.length, "warning")}, first: ${warnings[0]}`;
    const details = { folder: this.#options.folder, services, checks, problems, warnings };
    return [statusRow("definitions", flaws, { lead: counted, ok, details })];
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    process.off("SIGHUP", this.#onHangup);
    this.#unsubscribe?.();
    await this.#queue.idle();
  }

  readonly #onHangup = () => detach("read the definition files", this.#readAll());

  #follow(): void {
    process.on("SIGHUP", this.#onHangup);
    this.#unsubscribe = this.#options.registrations.onChange(() => {
      this.#isStale = true;
    });
    this.#timer = every(definitionPollMs, this.#options.clock, () => this.#poll());
  }

  async #poll(): Promise<void> {
    const { folder, clock } = this.#options;
    const late = clock.setTimer(hungAfterMs, () => {
      const summary = `read ${folder}: the file system has not answered for ${formatDuration(hungAfterMs)}`;
      this.#report([new FabricError("FILES_READ_FAILED", summary, { fix: "check its mount" })]);
      this.#read = "";
    });
    const now = await signatureOf(folder, this.#seen).catch(String);
    late.cancel();
    const isSettled = now === this.#seen;
    this.#seen = now;
    if (isSettled && now !== this.#read) await this.#readAll();
    else if (this.#isBlocked && this.#isStale) await this.#queue.run("", () => this.#apply(false));
  }

  /** A folder that is gone keeps its owner, because its checks may still run. */
  async #readOwner(): Promise<void> {
    this.ownerUid = (await stat(this.#options.folder).catch(() => undefined))?.uid ?? this.ownerUid;
  }

  #readAll(): Promise<void> {
    return this.#queue.run("", async () => {
      const { folder } = this.#options;
      try {
        // Taken before the files are read, so that a later change is seen.
        this.#read = await signatureOf(folder).catch(String);
        const files = await readFolder(folder, this.#options.limits, this.#options.consulNamespace);
        await this.#readOwner();
        this.#reportSettings(files);
        this.#reportWarnings(files);
        this.#files = files;
      } catch (error) {
        this.#report([error]);
        return;
      }
      await this.#apply(true);
    });
  }

  async #apply(restoresMissing: boolean): Promise<void> {
    const { registrations, log } = this.#options;
    this.#isStale = false;
    const ids = new Set([
      ...registrations.services().map(({ id }): Subject => `service ${id}`),
      ...registrations.checks().map(({ id }): Subject => `check ${id}`),
    ]);
    const plan = planDefinitions({
      files: this.#files,
      origins: this.#origins,
      isRegistered: (subject) => ids.has(subject),
      restoresMissing,
    });
    const problems = [...plan.problems];
    const origins = new Map(plan.origins);
    // Without a digest, the next start registers it again if this one does not finish.
    const begun = plan.register.flatMap(({ definition: { path }, subjects }) =>
      subjects.map((subject): [Subject, Origin] => [subject, { path, digest: "" }]),
    );
    try {
      await this.#keep(new Map([...this.#origins, ...origins, ...begun]));
      for (const { definition, subjects } of plan.register) {
        try {
          await this.#releaseChecks({ definition, subjects });
          const onFlawedCheck = (error: Error) => {
            problems.push(locatedError(error, definition));
            for (const subject of subjects) origins.set(subject, { path: definition.path, digest: "" });
          };
          // A mistake in an edit leaves the previous definition running.
          const options = subjects.some((subject) => ids.has(subject)) ? {} : { onFlawedCheck };
          if (definition.kind === "service")
            await registrations.registerService(definition.service, { replaceChecks: false, ...options });
          else await registrations.registerCheck(definition.check, definition.serviceId, options);
        } catch (error) {
          problems.push(locatedError(error, definition));
          for (const subject of subjects) {
            if (ids.has(subject)) origins.set(subject, { path: definition.path, digest: "" });
            else origins.delete(subject);
          }
        }
      }
      // After the new ones, so that a service with a new ID is never without an instance.
      for (const subject of plan.deregister) await this.#deregister(subject);
      await this.#keep(origins);
      const changed = { registered: plan.register.length, removed: plan.deregister.length };
      if (changed.registered + changed.removed > 0) log.info(changed, "definition files applied");
    } catch (error) {
      // Read again at the next poll.
      this.#read = "";
      problems.push(error);
    }
    this.#isBlocked = plan.isBlocked;
    this.#report(problems);
  }

  async #keep(origins: Origins): Promise<void> {
    this.#origins = origins;
    const text = JSON.stringify([...origins]);
    if (text === this.#kept) return;
    await writeJson(this.#options.store, originsKey, [...origins]);
    this.#kept = text;
  }

  /** Removes checks that the files have moved from another service, because the agent refuses to take them over. */
  async #releaseChecks({ definition, subjects }: Omit<PlannedDefinition, "origin">): Promise<void> {
    const { registrations } = this.#options;
    const owner =
      definition.kind === "service"
        ? (definition.service.id ?? definition.service.name)
        : definition.serviceId;
    for (const subject of subjects) {
      const check = subject.startsWith("check ") && registrations.check(subject.slice("check ".length));
      if (check && check.serviceId !== owner) await registrations.deregisterCheck(check.id);
    }
  }

  /** A service takes its checks with it. */
  async #deregister(subject: Subject): Promise<void> {
    const { registrations } = this.#options;
    const kind = subject.slice(0, subject.indexOf(" "));
    const id = subject.slice(subject.indexOf(" ") + 1);
    if (kind === "service" && registrations.service(id)) await registrations.deregisterService(id);
    if (kind === "check" && registrations.check(id)) await registrations.deregisterCheck(id);
  }

  /** Logs the settings of a file once, and again when their names change. */
  #reportSettings(files: readonly ReadFile[]): void {
    const known = new Map(this.#files.map(({ path, settings }) => [path, settings.join()]));
    for (const { path, settings } of files)
      if (settings.length > 0 && known.get(path) !== settings.join())
        this.#options.log.warn({ path, settings }, "settings of Consul are ignored; use heddle.yaml");
  }

  /** Logs each warning once, while its definition stays. */
  #reportWarnings(files: readonly ReadFile[]): void {
    const known = new Set(warningsOf(this.#files));
    for (const warning of warningsOf(files)) if (!known.has(warning)) this.#options.log.warn({}, warning);
  }

  /** Logs each problem once, until it is solved. */
  #report(problems: readonly unknown[]): void {
    const known = new Set(this.#problems.map(messageOf));
    this.#problems = problems;
    for (const error of problems)
      if (!known.has(messageOf(error))) this.#options.log.warn({ error }, "a service definition is not used");
  }
}

function warningsOf(files: readonly ReadFile[]): readonly string[] {
  return files.flatMap(({ path, definitions }) =>
    definitions.flatMap(({ warnings }) => warnings.map((warning) => `${path}: ${warning}`)),
  );
}
