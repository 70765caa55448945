import { expect, test } from "vitest";
import { unavailable } from "./call-failure.ts";

test("unavailable() names the advice once when it quotes another failure", () => {
  const { message } = unavailable("reach etcd", "no connection");
  expect(unavailable("watch", `no member (${message})`).message).toBe(
    "watch: no member (reach etcd: no connection); check the members of the store and the network",
  );
});
