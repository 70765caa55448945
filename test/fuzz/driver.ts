/** `node driver.ts NAME OPTIONS`: the process that sends a fuzzer's input on a host of the lab. Prints its report as JSON. */
import { requireSandbox } from "../world.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";

const drivers = {
  checks: async (options: DriverOptions) => (await import("./checks.ts")).fuzzChecks(options),
  dns: async (options: DriverOptions) => (await import("./dns.ts")).fuzzDns(options),
  grpc: async (options: DriverOptions) => (await import("./grpc.ts")).fuzzGrpc(options),
  http: async (options: DriverOptions) => (await import("./http.ts")).fuzzHttp(options),
};
export type Driver = keyof typeof drivers;

requireSandbox();
const [name, options = ""] = process.argv.slice(2);
const report = await drivers[name as Driver](JSON.parse(options) as DriverOptions);
// A failed case may have left sockets open.
process.stdout.write(JSON.stringify(report), () => process.exit());
