// Calls the simulator's WebAssembly module (`scenarios/crates/frontends/browser`): in the worker of the page,
// and in the scripts that build and test the site.

/**
 * Answers one request, in an instance of its own: that returns all of its memory afterwards.
 *
 * @param {WebAssembly.Module} module
 * @param {string} request JSON
 * @param {(done: number) => void} progress
 * @returns {Promise<string>} JSON
 */
export async function simulate(module, request, progress = () => {}) {
  let [answer, panic] = ["", ""];
  const bytes = (start, length) => new Uint8Array(exports.memory.buffer, start >>> 0, length);
  const text = (start, length) => new TextDecoder().decode(bytes(start, length));
  const page = {
    progress,
    answer: (start, length) => (answer = text(start, length)),
    panicked: (start, length) => (panic = text(start, length)),
  };
  /** @type {any} */
  const { exports } = await WebAssembly.instantiate(module, { page });
  try {
    const encoded = new TextEncoder().encode(request);
    bytes(exports.allocate_request(encoded.length), encoded.length).set(encoded);
    exports.handle_request();
    return answer;
  } catch {
    const error = `The simulator has stopped: ${panic || "it has run out of memory"}.`;
    return JSON.stringify({ error: `${error} The command \`rehearsal\` can tell more.` });
  }
}
