/** Returns a function that runs `work`, never twice at once. Calls that come meanwhile share one more run. */
export function serial(work) {
  let running = false, wanted = false;
  return async () => {
    wanted = true;
    if (running) return;
    running = true;
    try {
      while (wanted) {
        wanted = false;
        await work();
      }
    } finally {
      running = false;
    }
  };
}
