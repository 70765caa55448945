/** The network of `heddle tenant add --docker` with default settings behaves like one of `docker network create`. */
import { ofDefaultNetwork, testCases } from "./cases.ts";

testCases(ofDefaultNetwork, { creator: "tenant" });
