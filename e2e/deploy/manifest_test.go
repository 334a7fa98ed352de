package deploy

import (
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// object has the fields that the tests read from Kubernetes objects of any kind.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		NotReady    bool   `yaml:"publishNotReadyAddresses"`
		Selector    map[string]any
		Template    podTemplate
		Failure     struct {
			Rules []struct {
				ExitCodes struct{ Values []int } `yaml:"onExitCodes"`
			}
		} `yaml:"podFailurePolicy"`
		Endpoints []struct {
			Scheme string
			TLS    struct {
				ServerName string `yaml:"serverName"`
				CA         struct{ Secret secretKey }
			} `yaml:"tlsConfig"`
			Authorization struct{ Credentials secretKey }
		}
	}
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type secretKey struct{ Name, Key string }

type podTemplate struct {
	Metadata metadata
	Spec     struct {
		ServiceAccount string `yaml:"serviceAccountName"`

		Containers []struct {
			Command, Args []string
			Env           []struct{ Name, Value string }
			Ports         []struct {
				Name   string
				Number int `yaml:"containerPort"`
			}
			Liveness  probe `yaml:"livenessProbe"`
			Readiness probe `yaml:"readinessProbe"`
			Mounts    []struct {
				Name    string
				Path    string `yaml:"mountPath"`
				SubPath string `yaml:"subPath"`
			} `yaml:"volumeMounts"`
		}
		Volumes []struct {
			Name      string
			ConfigMap struct{ Name string } `yaml:"configMap"`
			Secret    struct {
				Name  string `yaml:"secretName"`
				Items []struct{ Key string }
			}
		}
	}
}

type probe struct {
	Get struct{ Path, Port, Scheme string } `yaml:"httpGet"`
}

// manifests are rendered objects by "Kind/name".
type manifests map[string]object

func helmTemplate(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return tool(t, "helm", append([]string{
		"template", "admit", "deploy/helm/admit", "--namespace=prod", "--set=image.repository=admit,image.tag=test",
	}, args...)...)
}

func render(t *testing.T, args ...string) manifests {
	t.Helper()
	all := manifests{}
	documents := yaml.NewDecoder(strings.NewReader(output(t, helmTemplate(t, args...))))
	for {
		var o object
		if err := documents.Decode(&o); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		name := o.Kind + "/" + o.Metadata.Name
		if _, ok := all[name]; ok {
			t.Errorf("the chart renders %s twice, which Kustomize refuses", name)
		}
		all[name] = o
	}
}

// selects reports whether the object's selector matches the labels.
func (o object) selects(labels map[string]string) bool {
	selector := o.Spec.Selector
	if nested, ok := selector["matchLabels"].(map[string]any); ok {
		selector = nested
	}
	for name, value := range selector {
		if labels[name] != value {
			return false
		}
	}
	return len(selector) > 0
}
