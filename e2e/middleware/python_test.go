package middleware

import (
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func init() {
	register("python-asgi", uvicorn("starlette_app:app"))
	register("python-fastapi", uvicorn("fastapi_app:app"))
	register("python-wsgi", gunicorn("wsgi_app:app", "--threads=8"))
	register("python-flask", gunicorn("flask_app:app", "--threads=8", "--preload"))
	register("python-django", gunicorn("django_app:app", "--threads=8"))
	register("python-rest-framework", gunicorn("rest_framework_app:app", "--threads=8"))
	register("python-flask-sync", syncWorkers("flask_app:app"))
	register("python-django-sync", syncWorkers("django_app:app", "--preload"))
}

func python(args ...string) adapter {
	return adapter{
		command: func(t *testing.T) []string { return append([]string{harness.PythonSDK(t), "-m"}, args...) },
		env:     []string{"PYTHONPATH=pythonapps"},
	}
}

func uvicorn(app string) adapter {
	return python("uvicorn", app, "--port=$PORT", "--backlog=4096", "--no-access-log", "--loop=asyncio")
}

func gunicorn(app string, flags ...string) adapter {
	a := python(append([]string{"gunicorn", app, "--bind=127.0.0.1:$PORT", "--backlog=4096", "--no-control-socket"}, flags...)...)
	a.notApplicable = map[string]string{"upgrade": "WSGI has no WebSockets"}
	return a
}

func syncWorkers(app string, flags ...string) adapter {
	a := gunicorn(app, append(flags, "--workers=8")...)
	for _, name := range []string{"frozen", "killed"} {
		a.notApplicable[name] = "each process remembers only its own refusals; the SDK's test_gunicorn.py has this case with one worker"
	}
	return a
}
