import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { controlClientLimits } from "../limits.ts";
import { ViewUpdateSchema } from "../proto/gen/fabric_pb.ts";
import { encodeError } from "../wire-error.ts";
import { ViewTable } from "./view-table.ts";

test.each([
  ["is requested again when the server's store did not respond", "STORE_UNAVAILABLE", 2],
  ["is not requested again when it does not exist", "CONTROL_VIEW_UNKNOWN", 1],
] as const)("a refused view %s", async (_what, code, times) => {
  const clock = new ManualClock();
  const limits = controlClientLimits;
  const views = new ViewTable({ clock, limits, cache: undefined, onFailure: () => undefined });
  views.open("fabric");
  await clock.advance(0);
  const requests: string[] = [];
  views.connected({ storeId: "store" }, (request) => requests.push(request.case));
  const value = encodeError(new FabricError(code, "subscribe to view: no"));
  views.receive(create(ViewUpdateSchema, { view: "fabric", last: true, body: { case: "refused", value } }));
  await clock.advance(limits.viewRetryMs);
  expect(requests).toEqual(Array(times).fill("subscribe"));
});
