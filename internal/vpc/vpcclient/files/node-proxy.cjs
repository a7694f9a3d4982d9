// Sends https connections of Node through the proxy that HTTPS_PROXY names. `postern vpc exec` loads it, since
// Node 22.20, 24.4 and their predecessors ignore the variable, and later ones ignore it in agents that a program
// makes. Everything that speaks https, fetch included, connects by tls.connect.
'use strict';

const net = require('net');
const tls = require('tls');
const { Duplex } = require('stream');

// Tunnel is a connection to host:port through the proxy. What is written before it is open waits.
class Tunnel extends Duplex {
  constructor(proxy, host, port) {
    super();
    const target = `${net.isIPv6(host) ? `[${host}]` : host}:${port}`;
    const user = proxy.username && Buffer.from(decodeURIComponent(`${proxy.username}:${proxy.password}`)).toString('base64');
    this.socket = net.connect(proxy.port || 80, proxy.hostname.replace(/^\[|\]$/g, ''));
    this.socket.setNoDelay(true);
    this.socket.write(`CONNECT ${target} HTTP/1.1\r\nHost: ${target}\r\n${user ? `Proxy-Authorization: Basic ${user}\r\n` : ''}\r\n`);
    this.socket.on('error', (err) => this.destroy(err));
    this.socket.on('close', () => this.destroy());
    this.answer(target);
  }

  // answer reads the proxy's response, whose body says why there is no connection.
  answer(target) {
    let text = Buffer.alloc(0);
    const read = (data) => {
      text = Buffer.concat([text, data]);
      const end = text.indexOf('\r\n\r\n');
      if (end < 0 || !/^HTTP\/1\.\d 200/.test(text.toString('latin1', 0, end))) return;
      this.socket.off('data', read).off('end', refused);
      this.open(text.subarray(end + 4));
    };
    const refused = () => {
      const reason = text.toString().split('\r\n\r\n')[1] || 'the proxy closed the connection';
      this.destroy(Object.assign(new Error(`connect to ${target}: ${reason.trim()}`), { code: 'ERR_PROXY_TUNNEL' }));
    };
    this.socket.on('data', read).on('end', refused);
  }

  open(rest) {
    this.opened = true;
    if (rest.length) this.push(rest);
    this.socket.on('data', (data) => this.push(data) || this.socket.pause());
    this.socket.on('end', () => this.push(null));
    this.emit('open');
  }

  whenOpen(then) {
    if (this.opened) then();
    else this.once('open', then);
  }

  _read() { if (this.opened) this.socket.resume(); }
  _write(data, encoding, done) { this.whenOpen(() => this.socket.write(data, encoding, done)); }
  _final(done) { this.whenOpen(() => this.socket.end(done)); }
  _destroy(err, done) { this.socket.destroy(); done(err); }
}

const direct = tls.connect;

// speaksHTTP tells https from other protocols over TLS, such as those of databases, which ignore HTTPS_PROXY.
function speaksHTTP({ port, ALPNProtocols: offered }) {
  return Number(port) === 443 || Array.isArray(offered) && offered.some((p) => /^(h2|http\/1\.1)$/.test(String(p)));
}

function proxyFor(options) {
  const proxy = process.env.HTTPS_PROXY;
  const here = /^(localhost|127\.0\.0\.1|::1|\[::1\])$/i;
  if (!proxy || !/^http:/i.test(proxy) || options.socket || options.path || !speaksHTTP(options)) return undefined;
  return here.test(options.host || 'localhost') ? undefined : new URL(proxy);
}

tls.connect = function connect(...args) {
  const done = typeof args[args.length - 1] === 'function' ? args.pop() : undefined;
  let options = args.find((a) => a && typeof a === 'object') || {};
  if (typeof args[0] !== 'object') { // (port, host, options)
    options = { ...options, port: args[0], host: typeof args[1] === 'string' ? args[1] : options.host };
  }
  const proxy = proxyFor(options);
  if (!proxy) return direct.apply(this, done ? [...args, done] : args);

  const tunnel = new Tunnel(proxy, options.host, options.port);
  const name = options.servername || (net.isIP(options.host) ? '' : options.host);
  const secure = direct.call(this, { ...options, servername: name, socket: tunnel }, done);
  tunnel.on('error', (err) => secure.destroy(err));
  // Agents release idle connections with unref, so that the program can end.
  for (const method of ['ref', 'unref']) {
    secure[method] = function () {
      tunnel.socket[method]();
      return this;
    };
  }
  return secure;
};
require('module').syncBuiltinESMExports();
