import { expect, onTestFinished, test, vi } from "vitest";
import { TestFabric } from "../../../test/control/fabric.ts";
import { ReportSender, reportsAtOnceMax } from "./report-sender.ts";

test("a small fabric gets each changed report at once, and further agents get it with a heartbeat", () => {
  const agents = Array.from({ length: reportsAtOnceMax + 1 }, () => {
    const got: string[] = [];
    const report = (frame: Uint8Array, order: string) =>
      got.push(`${Buffer.from(frame).toString().slice(-1)} ${order}`);
    return { got, report };
  });
  const sender = new ReportSender(() => agents);
  for (const json of ["1", "1", "2"]) sender.update(json);
  for (const { got } of agents.slice(0, -1)) expect(got).toEqual(["1 at once", "2 at once"]);
  expect(agents.at(-1)?.got).toEqual(["1 with the next heartbeat", "2 with the next heartbeat"]);
});

test("every agent of a large fabric ends up with the latest report", async () => {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { address, server } = await fabric.server();
  const states = Array.from({ length: reportsAtOnceMax + 4 }, (_, at) => {
    const { client } = fabric.agent([address], { node: fabric.identity(`h${at}`) });
    return () => client.state;
  });
  await vi.waitFor(() => expect(states.every((state) => state().connected)).toBe(true), 20_000);
  for (const json of ["1", "2"]) server.report(json);
  const reports = () => new Set(states.map((state) => state().serverReport));
  await vi.waitFor(() => expect(reports()).toEqual(new Set(["2"])), 10_000);
});
