import { expect, test } from "vitest";
import { FabricError, isFabricError } from "./index.ts";

test("an error is recognised by its code, and its JSON contains code, message and details", () => {
  const error = new FabricError("ADDR_INVALID_IP", 'read address "10.0.0.300": it is not an IP address', {
    details: { text: "10.0.0.300" },
  });
  expect(isFabricError(error, "ADDR_INVALID_IP")).toBe(true);
  expect(isFabricError(error, "ADDR_INVALID_MAC")).toBe(false);
  expect(isFabricError(new Error("ADDR_INVALID_IP"))).toBe(false);
  expect(JSON.parse(JSON.stringify(error))).toEqual({
    code: "ADDR_INVALID_IP",
    message: 'read address "10.0.0.300": it is not an IP address',
    details: { text: "10.0.0.300" },
  });
});
