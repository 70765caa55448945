/** The contract on this machine: the kernel's WireGuard if it has one, else wireguard-go. */
import { test } from "vitest";
import { requireSandbox } from "../world.ts";
import { wireguardContract } from "./wireguard.ts";

requireSandbox();

test.each(Object.entries(wireguardContract))("%s", (_title, test) => test());
