// Runs the simulator beside the page, which stays responsive and can end it at any time.

import { simulate } from "./simulator.js";

onmessage = async ({ data: { module, request } }) => {
  postMessage({ answer: await simulate(module, request, (done) => postMessage({ done })) });
};
