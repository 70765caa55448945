/** The reporter of defects for unit tests. */
import { onTestFinished } from "vitest";
import { type Defect, onDefect } from "../../base/defects/index.ts";

/** Returns the list of the defects that guards contain during the current test. Without it, a defect fails the run. */
export function collectDefects(): Defect[] {
  const defects: Defect[] = [];
  onTestFinished(onDefect((defect) => defects.push(defect)));
  return defects;
}
