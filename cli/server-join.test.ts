import { expect, test } from "vitest";
import { serverJoinOption } from "./server-join.ts";

const rest = `${"0".repeat(12)}.${"s".repeat(43)}.${"f".repeat(43)}`;
const ofNode = `heddle1.${rest}`;
const ofServer = `heddle1-server.${rest}`;
const flags = { dataDir: "/none", server: ["192.0.2.1"] };

test.each([true, false])("the token of a server makes it join (on the command line: %s)", (isAsked) => {
  expect(serverJoinOption({ ...flags, joinToken: ofServer }, isAsked)).toEqual({
    join: { servers: ["192.0.2.1:8502"], token: ofServer },
  });
});

test.each([
  [{ joinToken: ofNode }, "it does not admit a server"],
  [{ joinToken: "@/none/join.token" }, "/none/join.token"],
  [{}, "a further server needs a token"],
])("%j is left to the agent in a file, and refused on the command line", (token, message) => {
  expect(serverJoinOption({ ...flags, ...token }, false)).toEqual({});
  expect(() => serverJoinOption({ ...flags, ...token }, true)).toThrow(message);
});

test("the token of a server never founds a fabric", () => {
  expect(() => serverJoinOption({ dataDir: "/none", joinToken: ofServer }, false)).toThrow("add --server");
});
