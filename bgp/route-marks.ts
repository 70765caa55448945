/** The numbers by which BIRD and the agent recognise each other's routes in the kernel. */

/** Metric of learned routes in the main table. Other programs' routes and Heddle's own have lower ones. */
export const learnedMetric = 5000;
/** rtm_protocol of routes written by BIRD (RTPROT_BIRD). */
export const birdProtocol = 12;

/** Metric of public addresses among the announced routes. It is the same on all nodes, so that a router can use them all. */
export const servedMetric = 100;
/** The statement that withdraws them. */
export const rejectServed = `if krt_metric = ${servedMetric} then reject;`;
