// The URL fragment holds everything that selects a view: #POOL/VIEW?PARAMETERS. Opening a URL never starts an action.

export function current() {
  const [, pool, view, query] = /^#?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(location.hash);
  return { ...Object.fromEntries(new URLSearchParams(query)), pool: decode(pool), view };
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // a stray %
  }
}

// href builds the URL fragment for a route, without empty parameters.
export function href({ pool, view, ...parameters }) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
  return "#" + encodeURIComponent(pool) + (view ? "/" + view : "") + (query ? "?" + query : "");
}

// here returns the current URL with some parameters changed. inPool returns the URL of another view of the same pool.
export const here = (changes) => href({ ...current(), ...changes });
export const inPool = (view, parameters) => href({ ...parameters, pool: current().pool, view });

export function go(url) {
  location.hash = url;
}
