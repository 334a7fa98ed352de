import { Client } from '@admitd/client';
import { admission } from '@admitd/client/express';
import express, { type Request } from 'express';

const customers = new Map([['key-1', 'acme'], ['key-2', 'globex']]); // your API keys
const customer = (req: Request) => customers.get(req.get('x-api-key') ?? '');

const client = new Client();
const limit = (cost: number) =>
  admission(client, 'api', (req: Request) => ({ tenant: customer(req)!, cost }));

const app = express();
app.use((req, res, next) => (customer(req) ? next() : res.sendStatus(401)));
app.get('/search', limit(1), (_req, res) => res.json('results'));
app.get('/export', limit(2), (_req, res) => res.json('file'));
app.listen(8000, '127.0.0.1');
