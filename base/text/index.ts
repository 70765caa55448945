/** Functions on text that several layers need. */
export { editDistance } from "./edit-distance.ts";
