/** Checks that the examples for Prometheus and Grafana name only metrics of docs/reference/metrics.md, which a conformance test checks. */
import { describe, expect, test } from "vitest";
import { documentedMetrics, metricsIn } from "../fixtures/metric-names.ts";
import { listFiles } from "./source-files.ts";

const examples = listFiles().filter(({ path }) => path.startsWith("examples/monitoring/"));

describe("examples/monitoring", () => {
  test("has alert rules and a dashboard", () => {
    for (const name of ["heddle-alerts.yml", "grafana-dashboard.json"])
      expect(examples.map(({ path }) => path)).toContain(`examples/monitoring/${name}`);
  });

  test.each(examples)("$path names only metrics that exist", ({ text }) => {
    const known = documentedMetrics();
    expect(metricsIn(text).filter((name) => !known.includes(name))).toEqual([]);
  });
});
