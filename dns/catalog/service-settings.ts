/**
 * Settings in a service's metadata that override the node's options:
 *
 *   heddle-panic-threshold   0 to 1
 *   heddle-subset            instances in one answer, 0 for all
 *   heddle-flap-damping      1 on, 0 off
 *
 * During a rollout, the instances of one service may have different values: the largest one applies. Invalid values are
 * ignored.
 */
import { prefersZone } from "../../registry/index.ts";
import type { AnswerSettings, ServiceInstance } from "./catalog-reader.ts";

const settings = {
  panicThreshold: { key: "heddle-panic-threshold", max: 1 },
  subset: { key: "heddle-subset", max: 65_535 },
  flapDamping: { key: "heddle-flap-damping", max: 1 },
} as const;

export function answerSettings(instances: readonly Pick<ServiceInstance, "meta">[]): AnswerSettings {
  return {
    subset: serviceSetting(instances, "subset"),
    panicThreshold: serviceSetting(instances, "panicThreshold"),
    prefersZone: instances.some(prefersZone),
  };
}

/** Returns undefined when no instance has a value. */
export function serviceSetting(
  instances: readonly Pick<ServiceInstance, "meta">[],
  setting: keyof typeof settings,
): number | undefined {
  const { key, max } = settings[setting];
  let largest: number | undefined;
  for (const { meta } of instances) {
    const text = meta?.[key];
    if (text === undefined || !/^\d+(\.\d+)?$/.test(text)) continue;
    const value = Number(text);
    if (value <= max && value > (largest ?? -1)) largest = value;
  }
  return largest;
}
