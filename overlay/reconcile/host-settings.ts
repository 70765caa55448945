/** The journal of the host's original settings, and the step of a pass that turns forwarding on. */
import type { Kernel, KernelOperation } from "../../kernel/index.ts";
import { ownForwarding } from "../entry/ownership.ts";
import { families, familyOfKey, hostForwarder, type SettingPut } from "../host/forwarding.ts";
import { type HostState, type HostStateJournal, remember, unmarkedFamilies } from "../host/host-state.ts";
import { observeSysctls } from "../host/sysctls.ts";
import type { NodeObserved } from "../observed/observed.ts";
import type { KernelFailure } from "../problem.ts";

const emptyState: HostState = { sysctls: [] };

export class HostSettings {
  readonly #kernel: Kernel;
  readonly #journal: HostStateJournal;
  readonly bootId: string;

  constructor(kernel: Kernel, journal: HostStateJournal) {
    this.#kernel = kernel;
    this.#journal = journal;
    this.bootId = journal.bootId ?? "";
  }

  async load(): Promise<HostState> {
    return (await this.#journal.load()) ?? emptyState;
  }

  /** Saves what a purge needs to undo the operations. Returns undefined if nothing is new, so that no caller awaits it. */
  save(
    state: HostState,
    operations: readonly KernelOperation[],
    observed: NodeObserved,
    dockerClosesBridges: boolean,
  ): Promise<void> | undefined {
    const { bootId } = this;
    const unmarked = unmarkedFamilies(state, observed.sysctls, bootId);
    const next = remember(state, operations, observed);
    const isRecorded = state.unmarked
      ? state.unmarked.families.length === unmarked.length
      : state.sysctls.length === 0;
    if (next === state && isRecorded && (state.dockerClosesBridges || !dockerClosesBridges)) return undefined;
    return this.#journal.save({
      ...next,
      unmarked: { bootId, families: unmarked },
      ...(dockerClosesBridges && { dockerClosesBridges }),
    });
  }

  clear(): Promise<void> {
    return this.#journal.save(emptyState);
  }

  /**
   * Applies the planned changes of forwarding, unless another program has changed it since `observed`: at a boot, many
   * programs start at once, and Heddle's mark must not replace their 1. The change of that program causes another pass.
   */
  async forward(
    planned: readonly SettingPut[],
    observed: NodeObserved,
    apply: (operations: readonly KernelOperation[]) => Promise<KernelFailure[]>,
  ): Promise<KernelFailure[]> {
    if (planned.length === 0) return [];
    const now = await observeSysctls(this.#kernel);
    const due = planned.filter(({ path: [tree = ""] }) => {
      const family = familyOfKey(tree);
      return hostForwarder(family, now) === hostForwarder(family, observed.sysctls);
    });
    const refused = await apply(due);
    if (!refused.some(({ message }) => message.includes("EINVAL"))) return refused;
    // A kernel that allows only 0 and 1 still carries the containers' packets.
    const left = await observeSysctls(this.#kernel);
    const off = families.filter((family) => hostForwarder(family, left) === "nobody");
    const state = await this.load();
    const unmarked = [...new Set([...(state.unmarked?.families ?? []), ...off])];
    await this.#journal.save({ ...state, unmarked: { bootId: this.bootId, families: unmarked } });
    return apply(due.map((each) => (each.value === `${ownForwarding}` ? { ...each, value: "1" } : each)));
  }
}
