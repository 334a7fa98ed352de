// The Express application that compare.mjs measures. Usage: app.mjs ADMIT_ADDRESS REDIS_URL FSYNC_REDIS_URL
import express from 'express';
import Redis from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { admission } from '../../../client/typescript/dist/express.js';
import { Client } from '../../../client/typescript/dist/index.js';

const client = new Client(process.argv[2]);
const [redis, fsyncRedis] = process.argv.slice(3).map((url) => new Redis(url));

/**
 * @param {Redis} storeClient
 * @param {number} points The requests that a tenant may make in an hour.
 * @returns {import('express').RequestHandler}
 */
function redisLimit(storeClient, points) {
  const limiter = new RateLimiterRedis({ storeClient, points, duration: 3600, keyPrefix: `limit-${points}` });
  return async (req, res, next) => {
    const result = await limiter.consume(req.get('X-Tenant')).catch((denial) => denial);
    if (result instanceof Error) return next(result);
    res.set({ 'RateLimit-Limit': points, 'RateLimit-Remaining': result.remainingPoints, 'RateLimit-Reset': Math.ceil(result.msBeforeNext / 1000) });
    if (result.consumedPoints > points) res.sendStatus(429);
    else next();
  };
}

/** @type {(pool: string, rateOnly: boolean) => import('express').RequestHandler} */
const admitLimit = (pool, rateOnly) => admission(client, pool, (req) => ({ tenant: req.get('X-Tenant'), rateOnly }));

/** @type {import('express').RequestHandler} */
const ok = (_, res) => res.send('ok');

const server = express()
  .get('/none', ok)
  .get('/redis', redisLimit(redis, 1e9), ok)
  .get('/redis-fsync', redisLimit(fsyncRedis, 1e9), ok)
  .get('/admit-rate', admitLimit('api', true), ok)
  .get('/admit-slot', admitLimit('api', false), ok)
  .get('/redis-denied', redisLimit(redis, 1), ok)
  .get('/admit-denied', admitLimit('one', true), ok)
  .listen(0, '127.0.0.1', () => process.send(server.address().port));
process.on('disconnect', () => process.exit());
