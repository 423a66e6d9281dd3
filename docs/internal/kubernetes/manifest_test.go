// These tests check docs/deploy/kubernetes.yml. They are a module of their own, so that balsa does not
// depend on Kubernetes.
//
// They use the real API server, controllers and kubectl, and each pod is a real node in a network
// namespace. They imitate the kubelet, the scheduler, volumes, DNS, services and cert-manager. So they do
// not cover the images, scheduling and zones, real volumes, the network policy, the memory limit,
// kubectl port-forward and drain, the backup schedule, or certificates without the csi-driver.
package kubernetes_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	certmanager "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/csi-driver/pkg/apis/defaults"
	csi "github.com/cert-manager/csi-driver/pkg/apis/v1alpha1"
	"github.com/cert-manager/csi-driver/pkg/apis/validation"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// decode rejects unknown kinds, unknown and repeated fields, and wrong types, as the API server does.
func decode(text string) (objects []runtime.Object, err error) {
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(core.AddToScheme, apps.AddToScheme, batch.AddToScheme, networking.AddToScheme,
		policy.AddToScheme, certmanager.AddToScheme)
	if err := groups.AddToScheme(scheme); err != nil {
		return nil, err
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	for document := range strings.SplitSeq(text, "\n---\n") {
		object, _, err := decoder.Decode([]byte(document), nil, nil)
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

func manifest(t *testing.T) string {
	text, err := os.ReadFile("../../deploy/kubernetes.yml")
	check(t, err)
	return string(text)
}

// all returns the objects of one kind in the manifest, at least one.
func all[T runtime.Object](t *testing.T) (found []T) {
	t.Helper()
	objects, err := decode(manifest(t))
	check(t, err)
	for _, object := range objects {
		if wanted, ok := object.(T); ok {
			found = append(found, wanted)
		}
	}
	if len(found) == 0 {
		t.Fatalf("the manifest has no %T", *new(T))
	}
	return found
}

func TestMistakesAreFound(t *testing.T) {
	for right, wrong := range map[string]string{"fsGroup:": "fsgroup:", "replicas: 3": "replicas: three", "policy/v1": "policy/v2"} {
		if _, err := decode(strings.Replace(manifest(t), right, wrong, 1)); err == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}
}

// The job must not count as a node: it would get requests, and use up the disruption budget.
func TestSelectorsMatchOnlyNodes(t *testing.T) {
	set, job := all[*apps.StatefulSet](t)[0], all[*batch.CronJob](t)[0].Spec.JobTemplate.Spec.Template
	selectors := []*meta.LabelSelector{set.Spec.Selector, all[*policy.PodDisruptionBudget](t)[0].Spec.Selector,
		&all[*networking.NetworkPolicy](t)[0].Spec.PodSelector}
	for _, service := range all[*core.Service](t) {
		selectors = append(selectors, &meta.LabelSelector{MatchLabels: service.Spec.Selector})
	}
	for _, s := range selectors {
		selector, err := meta.LabelSelectorAsSelector(s)
		if err != nil || !selector.Matches(labels.Set(set.Spec.Template.Labels)) || selector.Matches(labels.Set(job.Labels)) {
			t.Errorf("selector %v: %v", s, err)
		}
	}
	if set.Spec.PodManagementPolicy != apps.ParallelPodManagement {
		t.Error("the second pod would wait for the first one, which cannot be ready alone")
	}
}

func TestDriverAcceptsVolumes(t *testing.T) {
	known := []string{csi.IssuerNameKey, csi.CommonNameKey, csi.URISANsKey, csi.DNSNamesKey, csi.IPSANsKey, csi.KeyUsagesKey,
		csi.KeyAlgorithmKey, csi.RenewBeforeKey, csi.FSGroupKey}
	job := all[*batch.CronJob](t)[0].Spec.JobTemplate.Spec.Template
	for _, volume := range slices.Concat(all[*apps.StatefulSet](t)[0].Spec.Template.Spec.Volumes, job.Spec.Volumes) {
		if volume.CSI == nil {
			continue
		}
		for key := range volume.CSI.VolumeAttributes {
			if !slices.Contains(known, key) { // the driver would ignore it
				t.Errorf("unknown attribute %s", key)
			}
		}
		attributes, err := defaults.SetDefaultAttributes(volume.CSI.VolumeAttributes)
		check(t, err, validation.ValidateAttributes(attributes).ToAggregate())
		if !slices.ContainsFunc(all[*certmanager.Issuer](t), func(i *certmanager.Issuer) bool {
			return i.Name == attributes[csi.IssuerNameKey] && i.Spec.CA != nil
		}) {
			t.Errorf("there is no CA %s", attributes[csi.IssuerNameKey])
		}
	}
}
