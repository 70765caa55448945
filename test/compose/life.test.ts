/** A project behaves as on one host with plain Docker 29 through its whole life. */
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { testCases } from "./cases.ts";

testCases(["life-"], { release: compiledDocker });
