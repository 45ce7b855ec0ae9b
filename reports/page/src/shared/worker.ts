// Runs the simulator in a Web Worker, so that the page stays responsive and can terminate it at any
// time.

import { simulate } from "./simulator.js";

onmessage = async ({ data: { module, request } }) => {
  postMessage({ answer: await simulate(module, request, (done) => postMessage({ done })) });
};
