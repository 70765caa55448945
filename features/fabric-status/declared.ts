import { problems } from "./problems.ts";

export const declared = {
  problems,
};
