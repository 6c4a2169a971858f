const { Controller, Module, Post, Req, Res } = require('@nestjs/common');
const { LockdModule } = require('lockd/nestjs');
const work = require('./work.cjs');

const { port, gateway, hasOwnPort, isByHand, microservice, poolHook = 'onApplicationShutdown' } = work.settings;

const decorate = ({ prototype }, name, decorator) =>
  decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));

function moduleOf(metadata) {
  // oxlint-disable-next-line typescript/no-extraneous-class
  const module = class {};
  Module(metadata)(module);
  return module;
}

class Routes {
  post(request, response) {
    return work.respond(request.socket.server, request.raw ?? request, response.hijack?.().raw ?? response);
  }

  message() {
    return work.onMessage();
  }
}
Req()(Routes.prototype, 'post', 0);
Res()(Routes.prototype, 'post', 1);
decorate(Routes, 'post', Post('cases/:name'));
if (microservice) decorate(Routes, 'message', require('@nestjs/microservices').EventPattern('message'));
Controller()(Routes);

class Gateway {
  message() {
    return work.onMessage();
  }

  handleDisconnect() {
    work.report('disconnected');
  }
}
if (gateway) {
  const { SubscribeMessage, WebSocketGateway, WebSocketServer } = require('@nestjs/websockets');
  WebSocketServer()(Gateway.prototype, 'server');
  decorate(Gateway, 'message', SubscribeMessage('message'));
  WebSocketGateway(...(hasOwnPort ? [port + 2, { host: '127.0.0.1' }] : []))(Gateway);
}

const pool = () => moduleOf({ providers: [{ provide: 'pool', useValue: { [poolHook]: work.closePool } }] });
const lockd =
  isByHand || microservice === 'alone'
    ? []
    : [LockdModule.forRootAsync({ useFactory: work.openLocks, ...work.limits })];

exports.AppModule = moduleOf({ imports: [pool(), ...lockd, pool()], controllers: [Routes], providers: [Gateway] });
exports.Gateway = Gateway;
exports.Routes = Routes;
exports.pool = pool;
exports.moduleOf = moduleOf;
exports.openLocks = work.openLocks;
