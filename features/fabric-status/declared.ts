/** The declarations of the status of the fabric. */
import { problems } from "./problems.ts";

export const declared = {
  problems,
};
