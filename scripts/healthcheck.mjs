// The image's health check: exits with code 0 if this container's agent answers /livez. It takes
// the scheme and the port from the data folder, and loads nothing of the bundle.
const { readFileSync } = process.getBuiltinModule('node:fs');

const read = (name) => readFileSync(`${process.env.BELLWETHER_DATA}/${name}`, 'utf8').trim();

const url = new URL('/livez', read('http.url'));
// The recorded host may be a public name, or an address that the container no longer has.
const listens = process.env.BELLWETHER_HTTP_HOST;
const hostname = ['0.0.0.0', '::'].includes(listens) ? '127.0.0.1' : listens;
const options = {
  hostname,
  headers: { authorization: `Bearer ${read('http.token')}`, host: 'localhost' },
  // The request stays in the container, and the certificate names the agent's public address.
  rejectUnauthorized: false,
};
process
  .getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http')
  .get(url, options, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))
  .on('error', (error) => {
    console.error(error.message);
    process.exit(1);
  });
