/** With Heddle's catalog, Traefik has the routes that its Docker provider makes on one host. */
import { testCases } from "./cases.ts";

testCases(["traefik-"]);
