package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func newComposeConvert() *cobra.Command {
	var f composeFlags
	var options translate.Options
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "convert",
		Short: "Print the Kubernetes objects of a Compose project",
		Long: `Print the Kubernetes objects of a Compose project, including its Secrets. The command needs
no cluster. With --quiet, it only checks the project.

Unlike up, applying the objects builds no images, creates no PVC for an image's VOLUME,
copies no files into volumes, and ignores depends_on.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			file, err := f.load(c, nil)
			if err != nil {
				return err
			}
			options.Namespace = f.namespace
			plan, err := file.Translate(options)
			if err != nil || cmdline.IsSet(c, cmdline.QuietFlag) {
				return err
			}
			for _, warning := range plan.Warnings {
				c.PrintErrln("Warning:", warning)
			}
			objects := objectsOf(plan)
			if output.Is("json") {
				return output.Print(c.OutOrStdout(), map[string]any{"apiVersion": "v1", "kind": "List", "items": objects}, nil)
			}
			for _, object := range objects {
				text, err := yaml.Marshal(object)
				if err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "---\n%s", text)
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
	output.AddFormats(c, "yaml or json", "yaml", "json")
	addTranslationFlags(c, &options.Domains, &options.Skip, &options.Node)
	f.addProject(c)
	cmdline.Advise(c, map[string]string{"--format": "use --output"})
	return c
}

// objectsOf returns all objects of a plan, beginning with its namespace.
func objectsOf(plan *translate.Plan) []*unstructured.Unstructured {
	namespace := &unstructured.Unstructured{}
	namespace.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
	namespace.SetName(plan.Namespace)
	objects := append([]*unstructured.Unstructured{namespace}, plan.Objects...)
	for _, s := range plan.Services {
		if !slices.Contains(objects, s.Workload) {
			objects = append(objects, s.Workload)
		}
	}
	return objects
}
