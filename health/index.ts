/** Health checks of a node: the check definitions, and the runner that maintains their status. */
export type { AliasProbe, AliasSource, Check, CheckDefinition, CheckProbe, StatusSink } from "./check.ts";
export { HealthRunner } from "./health-runner.ts";
export { healthLimits } from "./limits.ts";
export { type AllowedTargets, allowsTarget } from "./probes/allowed-targets.ts";
export type { CheckStatus, ContainerExec } from "./probes/probe.ts";
export { probeFields, selectedProbes } from "./probes/probe-types.ts";
