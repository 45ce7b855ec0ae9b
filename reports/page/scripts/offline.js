// The service worker of the static site: what the network does not give comes from the last visit.
// `site.mjs` fills in the files, whose names change with the simulator.

const FILES = [];

addEventListener("install", (event) => {
  skipWaiting();
  event.waitUntil(
    caches.open(registration.scope).then(async (cache) => {
      const before = await cache.keys();
      await cache.addAll(FILES);
      const isOld = ({ url }) => !FILES.some((file) => new URL(file, location).href === url);
      await Promise.all(before.filter(isOld).map((request) => cache.delete(request)));
    }),
  );
});

addEventListener("fetch", (event) => {
  // The documentation is not cached.
  if (event.request.url.startsWith(`${registration.scope}docs/`)) return;
  const file = event.request.mode === "navigate" ? "./" : event.request;
  event.respondWith(fetch(event.request).catch(() => caches.match(file)));
});
