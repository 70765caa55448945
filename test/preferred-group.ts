/** Runs before each test file of its project: the file and its programs get the CPU before the files beside it. */
import { joinPreferredGroup } from "./lab/control-groups.ts";

joinPreferredGroup();
