/** Adds the features' errors and problems to the registries and the types of `base`, so that no lower layer imports a feature. */
import { declareErrors } from "../base/errors/index.ts";
import { declareProblems } from "../base/problems/index.ts";
import * as features from "./declared.ts";

type Section<Key extends string, Feature = (typeof features)[keyof typeof features]> =
  Feature extends Record<Key, infer Entries> ? Entries : never;

type Codes<Entries> = Entries extends unknown ? keyof Entries : never;

type Merged<Entries> = { [Code in Codes<Entries>]: Extract<Entries, Record<Code, unknown>>[Code] };

declare module "../base/errors/index.ts" {
  interface FeatureErrors extends Merged<Section<"errors">> {}
}

declare module "../base/problems/index.ts" {
  interface FeatureProblems extends Merged<Section<"problems">> {}
}

/** Every process calls it before its first command or request. */
export function declareFeatures(): void {
  for (const feature of Object.values(features)) {
    if ("errors" in feature) declareErrors(feature.errors);
    if ("problems" in feature) declareProblems(feature.problems);
  }
}
