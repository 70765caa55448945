/**
 * Tells the probers that choose paths which nodes need their attention. The path monitor knows that, because it reads
 * conntrack and sees the first missed answer. Without a monitor, every path counts as wanted.
 */

export interface DemandSource {
  /** True while traffic with the node flows, or a path to it has recently begun to miss answers. */
  isWanted(node: string): boolean;
  /** True if a server says that the node is down. Ask only about silent nodes, because the question opens a view. */
  isDown(node: string): boolean;
}

export class PathDemand implements DemandSource {
  #source: DemandSource | undefined;

  follow(source: DemandSource): void {
    this.#source = source;
  }

  isWanted(node: string): boolean {
    return this.#source?.isWanted(node) ?? true;
  }

  isDown(node: string): boolean {
    return this.#source?.isDown(node) ?? false;
  }
}
