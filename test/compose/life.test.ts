/** A project behaves as on one plain Docker host through its whole life. */
import { testCases } from "./cases.ts";

testCases("life-");
