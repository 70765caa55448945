/** The routes that BIRD learned. They remain in the kernel when BIRD ends, so that a restart loses no packet. */
import type { Kernel, KernelOperation, Route } from "../kernel/index.ts";
import { birdProtocol, learnedMetric } from "./route-marks.ts";

export function isLearned({ protocol, metric }: Route): boolean {
  return protocol === birdProtocol && metric === learnedMetric;
}

export async function learnedRoutes(kernel: Kernel): Promise<readonly Route[]> {
  return (await kernel.routes({ protocol: birdProtocol })).filter(isLearned);
}

/** Names no next hop: of an IPv6 route with several, Linux would delete only that one. */
export function deleteLearned(routes: readonly Route[]): readonly KernelOperation[] {
  return routes.map(({ to, type, protocol, table }) => ({
    op: "route.delete",
    route: { to, type, protocol, table, metric: learnedMetric },
  }));
}
