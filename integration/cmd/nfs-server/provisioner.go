package main

import (
	"context"
	"errors"
	"log"
	"os"
	"path"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	storageclient "k8s.io/client-go/kubernetes/typed/storage/v1"
	"k8s.io/client-go/rest"
)

const (
	volumesDir    = "/export"
	requestedFrom = "volume.kubernetes.io/storage-provisioner"
	provisionedBy = "pv.kubernetes.io/provisioned-by"
)

// provisioner gives each PVC a subdirectory of the export.
type provisioner struct {
	name    string
	core    *coreclient.CoreV1Client
	storage *storageclient.StorageV1Client
}

// provision returns only if it cannot start.
func provision(ctx context.Context, name string) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	if err := export(volumesDir, volumesDir); err != nil {
		return err
	}
	syscall.Umask(0) // Pods of any user write to the volumes.
	p := provisioner{name, coreclient.NewForConfigOrDie(config), storageclient.NewForConfigOrDie(config)}
	for {
		if err := errors.Join(p.createPending(ctx), p.deleteReleased(ctx)); err != nil {
			log.Printf("provisioning failed: %v", err)
		}
		time.Sleep(time.Second)
	}
}

func (p provisioner) createPending(ctx context.Context) error {
	claims, err := p.core.PersistentVolumeClaims("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, claim := range claims.Items {
		if claim.Annotations[requestedFrom] == p.name && claim.Spec.VolumeName == "" {
			err = errors.Join(err, p.create(ctx, &claim))
		}
	}
	return err
}

func (p provisioner) create(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	class, err := p.storage.StorageClasses().Get(ctx, *claim.Spec.StorageClassName, metav1.GetOptions{})
	if err != nil {
		return err
	}
	annotations := map[string]string{provisionedBy: p.name}
	if len(class.MountOptions) == 0 { // The specs require the PV's field to equal the class's.
		annotations[corev1.MountOptionAnnotation] = class.Parameters["mountOptions"]
	}
	name := "pvc-" + string(claim.UID)
	share := &corev1.NFSVolumeSource{Server: os.Getenv("POD_IP"), Path: path.Join(volumesDir, name)}
	if err := os.MkdirAll(share.Path, 0o777); err != nil {
		return err
	}
	_, err = p.core.PersistentVolumes().Create(ctx, &corev1.PersistentVolume{
		Name: name, Annotations: annotations,
		Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeSource:        corev1.PersistentVolumeSource{NFS: share},
			ClaimRef:                      &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID},
			AccessModes:                   claim.Spec.AccessModes,
			Capacity:                      claim.Spec.Resources.Requests,
			StorageClassName:              class.Name,
			MountOptions:                  class.MountOptions,
			PersistentVolumeReclaimPolicy: *class.ReclaimPolicy,
		},
	}, metav1.CreateOptions{})
	return err
}

// deleteReleased leaves the data, which ends with this pod's emptyDir.
func (p provisioner) deleteReleased(ctx context.Context) error {
	volumes, err := p.core.PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, pv := range volumes.Items {
		due := pv.Status.Phase == corev1.VolumeReleased && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
		if due && pv.Annotations[provisionedBy] == p.name {
			err = errors.Join(err, p.core.PersistentVolumes().Delete(ctx, pv.Name, metav1.DeleteOptions{}))
		}
	}
	return err
}
